/**
 * The set-up and clean-up that the end-to-end tests share. Call one of these functions before any other hook of a file
 * or a `describe` block.
 */
import { afterAll, beforeAll } from "@jest/globals";
import { archivePath } from "../../scripts/image/names.ts";
import type { Lab } from "../lab/lab.ts";
import { attachSharedLab } from "../lab/shared.ts";
import { Berth } from "./berth.ts";
import { namespace } from "./manifests.ts";
import { untilNodeWatchesResume } from "./node-watches.ts";
import { Tenant } from "./tenant.ts";

const HOOK_TIMEOUT_MS = 600_000;

interface LabFixture {
  readonly lab: Lab;
  /**
   * Adds a step to the clean-up after the last test, which first removes the network faults. The steps run in reverse
   * order, even if one fails. A plain `afterAll` would run only after the fixture's own steps.
   */
  onCleanUp(step: () => unknown): void;
}

interface BerthFixture extends LabFixture {
  readonly berth: Berth;
}

export interface TenantFixture extends BerthFixture {
  readonly tenant: Tenant;
}

export function useLab(): LabFixture {
  const lab = attachSharedLab();
  const steps = new AsyncDisposableStack();
  // This runs last, so that the next file starts with nodes that follow the API server.
  steps.defer(async () => {
    if (lab.hasRestartedApiServer) await untilNodeWatchesResume(new Berth(lab));
  });
  afterAll(() => lab.heal().finally(() => steps.disposeAsync()), HOOK_TIMEOUT_MS);
  return { lab, onCleanUp: (step) => steps.defer(async () => void (await step())) };
}

/** Installs Berth, and afterwards deletes all IPPools and BGPPeers. */
export function useBerth(): BerthFixture {
  const fixture = withBerth(useLab());
  beforeAll(() => fixture.berth.install(), HOOK_TIMEOUT_MS);
  return fixture;
}

/** Installs Berth and creates a namespace, and afterwards deletes the namespace and all IPPools and BGPPeers. */
export function useTenant(ns: string): TenantFixture {
  return withNamespace(useBerth(), ns);
}

/** Like `useTenant`, but the tests start with only Berth's image on the nodes. The clean-up installs Berth again. */
export function useTenantWithoutBerth(ns: string): TenantFixture {
  const fixture = withNamespace(withBerth(useLab()), ns);
  const { lab, berth, onCleanUp } = fixture;
  beforeAll(() => Promise.all([berth.uninstall(), lab.loadImage(archivePath)]), HOOK_TIMEOUT_MS);
  onCleanUp(() => berth.install());
  return fixture;
}

function withBerth({ lab, onCleanUp }: LabFixture): BerthFixture {
  const berth = new Berth(lab);
  onCleanUp(() => berth.kubectl("delete", "ippool,bgppeer", "--all", "--timeout=30s"));
  return { lab, berth, onCleanUp };
}

function withNamespace(fixture: BerthFixture, ns: string): TenantFixture {
  const { berth, onCleanUp } = fixture;
  beforeAll(() => berth.apply(namespace(ns)), HOOK_TIMEOUT_MS);
  onCleanUp(() => berth.deleteNamespace(ns));
  return { ...fixture, tenant: new Tenant(berth, ns) };
}
