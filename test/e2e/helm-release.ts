/** A Helm release of Berth in the lab, with a backend and a Service to test it with. */
import { expect } from "@jest/globals";
import { archivePath } from "../../scripts/image/names.ts";
import { type Helm, prepareHelm } from "../lab/addons/helm.ts";
import { type SharedLab, withLab } from "../lab/shared.ts";
import { Berth, berthNamespace, manifestPath, target } from "./berth.ts";
import { backend, namespace, service } from "./manifests.ts";

/** Everything that an upgrade or a rollback must not recreate. */
const LASTING_KINDS =
  "clusterrole,clusterrolebinding,flowschema,prioritylevelconfiguration,serviceaccount,role,rolebinding,deployment,daemonset";

export class HelmRelease {
  readonly berth: Berth;
  /** The namespace of the "web" pods and Service. */
  readonly ns: string;
  readonly helm: Helm;
  readonly #shared: SharedLab;

  private constructor(shared: SharedLab, ns: string, helm: Helm) {
    this.#shared = shared;
    this.berth = new Berth(shared.lab);
    this.ns = ns;
    this.helm = helm;
  }

  /** Returns a cluster without Berth, whose nodes have the image, and in which the "web" Service is pending. */
  static async prepare(ns: string, major: 3 | 4): Promise<HelmRelease> {
    const shared = await withLab();
    const release = new HelmRelease(shared, ns, await prepareHelm(shared.lab.kubeconfigPath, { major }));
    await release.remove();
    await shared.lab.loadImage(archivePath);
    await release.berth.apply(namespace(ns), backend("web", ["n2", "n3"], ns), service("web", { namespace: ns }));
    await release.berth.rollout("web", ns);
    return release;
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
    const address = await this.berth.address("web", this.ns, 90_000);
    await this.berth.holder(address, undefined, 90_000);
    await this.berth.waitUntilReachable("c1", target(address));
    return address;
  }

  /** Returns the UIDs of Berth's namespace, CRDs, pools, VirtualIPs, permissions and workloads, by kind and name. */
  async uids(): Promise<Readonly<Record<string, string>>> {
    const output = ["-o", 'jsonpath={range .items[*]}{.kind}/{.metadata.name} {.metadata.uid}{"\\n"}{end}'];
    const labelled = ["-n", berthNamespace, "-l", "app.kubernetes.io/component in (controller,speaker)"];
    const lists = await Promise.all([
      this.berth.kubectl("get", LASTING_KINDS, ...labelled, ...output),
      this.berth.kubectl("get", "crd,ippools,virtualips", ...output),
      this.berth.kubectl("get", "namespace", `--field-selector=metadata.name=${berthNamespace}`, ...output),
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
    // After a restart of the API server, deleting the namespace can take over 90 s.
    await this.berth.kubectl("delete", "-f", manifestPath, "--ignore-not-found", "--timeout=180s");
    const patch = ["--subresource=status", "--type=merge", "-p", '{"status":{"loadBalancer":null,"conditions":null}}'];
    await this.berth.lab.kubectl(["-n", this.ns, "patch", "service", "web", ...patch]);
  }

  /** Leaves the lab as other tests expect it, with Berth installed from the plain manifest. */
  async finish(): Promise<void> {
    await this.remove();
    await this.berth.kubectl("delete", "namespace", this.ns);
    await this.berth.install();
    await this.#shared.release();
  }
}
