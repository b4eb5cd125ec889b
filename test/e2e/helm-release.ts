/** A Helm release of Berth in the lab, with a backend and a Service to test it with. */
import { beforeAll, expect } from "@jest/globals";
import { type Helm, prepareHelm } from "../lab/addons/helm.ts";
import type { Output } from "../lab/host/run.ts";
import { type Berth, berthNamespace, target } from "./berth.ts";
import { type TenantFixture, useTenantWithoutBerth } from "./fixture.ts";
import type { Tenant } from "./tenant.ts";

/** Everything that an upgrade or a rollback must not recreate. */
const LASTING_KINDS =
  "clusterrole,clusterrolebinding,flowschema,prioritylevelconfiguration,serviceaccount,role,rolebinding,deployment,daemonset";

/**
 * The tests start in a cluster without Berth, whose nodes have the image, and in which the "web" Service is pending.
 */
export function useHelmRelease(ns: string, major: 3 | 4): TenantFixture & { readonly release: HelmRelease } {
  const fixture = useTenantWithoutBerth(ns);
  const { berth, tenant, onCleanUp } = fixture;
  const release = new HelmRelease(tenant, major);
  beforeAll(async () => {
    // A run that was killed may have left a release behind.
    await release.remove();
    await berth.apply(tenant.serviceManifest("web"));
    await tenant.deploy("web", ["n2", "n3"]);
  }, 1_500_000);
  onCleanUp(() => release.remove());
  return { ...fixture, release };
}

class HelmRelease {
  readonly #berth: Berth;
  readonly #ns: string;
  readonly #major: 3 | 4;
  #helm: Helm | undefined;

  constructor({ berth, ns }: Tenant, major: 3 | 4) {
    this.#berth = berth;
    this.#ns = ns;
    this.#major = major;
  }

  /** Runs Helm, which may fail. The first call may have to build it. */
  async helm(...args: readonly string[]): Promise<Output> {
    this.#helm ??= await prepareHelm(this.#berth.lab.kubeconfigPath, { major: this.#major });
    return this.#helm(...args);
  }

  /** Runs Helm, which must succeed, and returns its output. With BERTH_TRANSCRIPT set, also prints the command. */
  async run(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.helm(...args);
    if (process.env["BERTH_TRANSCRIPT"]) process.stdout.write(`$ helm ${args.join(" ")}\n${stdout}${stderr}\n`);
    expect({ code, stderr }).toMatchObject({ code: 0 });
    return stdout;
  }

  /** Waits until the Service responds to a client outside the cluster, and returns its address. */
  async reachableAddress(): Promise<string> {
    const address = await this.#berth.address("web", this.#ns, 90_000);
    await this.#berth.holder(address, undefined, 90_000);
    await this.#berth.waitUntilReachable("c1", target(address));
    return address;
  }

  /** Returns the UIDs of Berth's namespace, CRDs, pools, VirtualIPs, permissions and workloads, by kind and name. */
  async uids(): Promise<Readonly<Record<string, string>>> {
    const output = ["-o", 'jsonpath={range .items[*]}{.kind}/{.metadata.name} {.metadata.uid}{"\\n"}{end}'];
    const labelled = ["-n", berthNamespace, "-l", "app.kubernetes.io/component in (controller,speaker)"];
    const lists = await Promise.all([
      this.#berth.kubectl("get", LASTING_KINDS, ...labelled, ...output),
      this.#berth.kubectl("get", "crd,ippools,virtualips", ...output),
      this.#berth.kubectl("get", "namespace", `--field-selector=metadata.name=${berthNamespace}`, ...output),
    ]);
    return Object.fromEntries(
      lists.flatMap((list) =>
        list
          .trim()
          .split("\n")
          .map((line) => line.split(" ")),
      ),
    );
  }

  /** Removes Berth and its namespace, however they were installed, and makes the Service pending again. */
  async remove(): Promise<void> {
    const listed = await this.helm("list", "--all-namespaces", "--output=json");
    for (const { name, namespace } of JSON.parse(listed.stdout) as { name: string; namespace: string }[])
      if (name === "berth") await this.run("uninstall", name, "-n", namespace, "--wait");
    await this.#berth.uninstall();
    const patch = ["--subresource=status", "--type=merge", "-p", '{"status":{"loadBalancer":null,"conditions":null}}'];
    await this.#berth.lab.kubectl(["-n", this.#ns, "patch", "service", "web", ...patch]);
  }
}
