/**
 * Enables the web UI of a running cluster as the CLI suggests, opens it in a browser, and checks that it shows a move.
 */
import { execFile } from "node:child_process";
import { beforeAll, expect, test } from "@jest/globals";
import { Chromium } from "../controller/web-ui/chromium.ts";
import { Spawned } from "../lab/network/spawned.ts";
import { isPodReady } from "./api-objects.ts";
import { berthNamespace, cliPath } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";

const ns = "ui";

const { lab, berth, tenant, onCleanUp } = useTenant(ns);
let browser: Chromium | undefined;
let forwarding: Spawned | undefined;

beforeAll(async () => {
  await tenant.deployBackends();
  await berth.apply(manualPool("small", ["10.99.0.44/31"]), tenant.serviceManifest("web", "small"));
  browser = await Chromium.start();
}, 900_000);

onCleanUp(async () => {
  await forwarding?.stop();
  await browser?.close();
  await berth.kubectl("-n", berthNamespace, "set", "env", "deployment/berth-controller", "BERTH_UI-");
});

const args = (...more: readonly string[]): string[] => [cliPath, "--kubeconfig", lab.kubeconfigPath, ...more];

function run(...more: readonly string[]): Promise<string> {
  return new Promise((resolve) => {
    execFile(process.execPath, args(...more), (_, out, problem) => resolve(`${out}${problem}`));
  });
}

/** Returns the page's URL. */
async function startUi(): Promise<string> {
  await forwarding?.stop();
  forwarding = new Spawned([process.execPath, ...args("ui", "--port", "0")]);
  await forwarding.until("the page", ({ lines }) => lines.length > 0, 100_000);
  return /^http:\/\/localhost:\d+\//.exec(forwarding.lines[0] ?? "")?.[0] ?? "";
}

/** The plugin starts with the newest ready controller. */
async function findServingNode(): Promise<string> {
  const pods = (await berth.pods("controller")).filter(isPodReady);
  pods.sort((left, right) => (left.metadata.creationTimestamp > right.metadata.creationTimestamp ? -1 : 1));
  return pods[0]?.spec.nodeName ?? "";
}

test("the page opens right after it is enabled, and shows a move and the death of its own node", async () => {
  const address = await tenant.address("web");
  const off = await run("ui", "--port", "0");
  const [, command = ""] = /the status page is disabled.*: kubectl (.*)\n/.exec(off) ?? [off];
  await berth.kubectl(...command.split(" "));
  expect(await startUi()).toMatch(/^http:/);
  await berth.rollout("berth-controller", berthNamespace, 90);
  // Puts the controllers on different nodes.
  await berth.controllerNodes();
  const victim = await findServingNode();
  const from = victim === "n1" ? "n3" : "n1";
  await berth.holder(address);
  await run("-n", ns, "move", "web", "--to", from);
  await browser?.open(await startUi(), { width: 1440 });
  const row = `[...document.querySelectorAll("#addresses tr")].find((one) => one.textContent.includes("${address}"))`;
  const held = (node: string) => `${row}?.querySelector(".node").textContent.startsWith("${node}")`;
  const shows = (id: string, text: string) => `document.getElementById("${id}").textContent.includes("${text}")`;
  await browser?.until(held(from));
  await run("-n", ns, "move", "web", "--to", victim);
  await browser?.until(`${held(victim)} && ${row}.querySelector("mark")`);
  await browser?.until(shows("moves", `${from} → ${victim} (hand-over-asked)`));

  await lab.pullCable(victim);
  const successor = await berth.holder(address, (node) => node !== victim);
  // This waits for 20 s, and the dead controller stays ready for at least 40 s.
  await browser?.until(`${held(successor)} && ${shows("problems", `Node ${victim} is unreachable`)}`);
  await browser?.until(shows("problems", `${address} moved to ${successor}`));
  expect(await browser?.evaluate(shows("problems", "credentials"))).toBe(false);
}, 240_000);
