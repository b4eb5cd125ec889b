/** Installs Berth in the lab from the manifest and the image, and observes it through the API, as a user would. */
import { setTimeout as sleep } from "node:timers/promises";
import { parseIp, virtualIpName } from "../../lib/address/ip.ts";
import type { Json } from "../../lib/model/decode.ts";
import { isInLayer2 } from "../../lib/model/layer2-group.ts";
import { NFTABLES_FEATURES, readNftablesReport } from "../../lib/model/nftables-report.ts";
import { parseSpeakerLease, type SpeakerLease, speakerLeaseName } from "../../lib/model/speaker-lease.ts";
import { archivePath, root } from "../../scripts/image/names.ts";
import type { Output } from "../lab/host/run.ts";
import type { Lab } from "../lab/lab.ts";
import { secondInterfaceOf } from "../lab/network/second-segment.ts";
import {
  type HolderRecord,
  type Ingress,
  isPodReady,
  type LeaseObject,
  type PodObject,
  type ServiceObject,
  type VipObject,
} from "./api-objects.ts";
import { manifest } from "./manifests.ts";

export const berthNamespace = "berth-system";
export const manifestPath = `${root}/deploy/berth.yaml`;
export const cliPath = `${root}/cli/main.ts`;
export const markPodsPath = optionalManifestPath("mark-pods-not-ready");
/** Whether every test and benchmark runs with markPodsNotReady. */
export const MARK_PODS = process.env["BERTH_LAB_MARK_PODS"] === "true";
/** How long the standby controller and the speakers take to follow the active controller's setting. */
const MARK_PODS_SPREAD_MS = 4_000;

type Mode = "http" | "tcp" | "udp";

export function optionalManifestPath(name: string): string {
  return `${root}/deploy/optional/${name}.yaml`;
}

export class Berth {
  readonly lab: Lab;

  constructor(lab: Lab) {
    this.lab = lab;
  }

  /** Runs kubectl, which must succeed, and returns its standard output. */
  async kubectl(...args: readonly string[]): Promise<string> {
    const output = await this.lab.kubectl(args, { timeoutMs: 200_000 });
    if (output.code !== 0) throw new Error(`kubectl ${args.join(" ")}: ${output.stderr}`);
    return output.stdout;
  }

  /**
   * Loads the image, applies the manifest and waits until every pod is ready. Idempotent. With BERTH_LAB_NFTABLES=true,
   * any test or benchmark runs with keepConnections and answerPing, and with BERTH_LAB_MARK_PODS=true with
   * markPodsNotReady.
   */
  async install(path = manifestPath): Promise<void> {
    await this.lab.loadImage(archivePath);
    await this.lab.apply(path);
    await this.ready();
    if (process.env["BERTH_LAB_NFTABLES"] === "true") await this.enableNftables();
    if (MARK_PODS) await this.setMarkPods(true);
  }

  /** Deletes the manifest's objects, if they exist. After a restart of the API server, this can take over 90 s. */
  async uninstall(): Promise<void> {
    await this.kubectl("delete", "-f", manifestPath, "--ignore-not-found", "--timeout=180s");
  }

  /** Runs `kubectl berth` on a lab host. The machine itself is not on the nodes' network. */
  cli(host: string, args: readonly string[], program = cliPath): Promise<Output> {
    const argv = [process.execPath, program, "--kubeconfig", this.lab.kubeconfigPath, ...args];
    return this.lab.exec(host, argv, { timeoutMs: 60_000 });
  }

  /** Merges fields into the spec of a cluster-scoped object such as "ippool/default". */
  patchSpec(object: string, spec: object): Promise<string> {
    return this.kubectl("patch", object, "--type=merge", "-p", JSON.stringify({ spec }));
  }

  /** Replaces the speakers in a rolling update, and waits until it is complete. */
  async restartSpeakers(): Promise<void> {
    await this.kubectl("-n", berthNamespace, "rollout", "restart", "daemonset/berth-speaker");
    await this.ready();
  }

  /** Sets ("NAME=value") or removes ("NAME-") environment variables, and waits for the rolling update. */
  async setSpeakerEnv(...settings: readonly string[]): Promise<void> {
    await this.kubectl("-n", berthNamespace, "set", "env", "daemonset/berth-speaker", ...settings);
    await this.ready();
  }

  /** Scales the controller to zero replicas, and waits until its pods are gone. */
  async stopControllers(timeoutMs = 30_000): Promise<void> {
    await this.kubectl("-n", berthNamespace, "scale", "deployment/berth-controller", "--replicas=0");
    const areGone = async () => (await this.pods("controller")).length === 0;
    await this.lab.waitUntil("the controllers to be gone", areGone, { timeoutMs });
  }

  /** Turns markPodsNotReady on or off as the manual says, and waits until that has taken effect. */
  async setMarkPods(on: boolean): Promise<void> {
    const isSet = async () => {
      const { annotations } = (await this.#controllerLease()).metadata;
      return (annotations?.["berth.dev/mark-pods-not-ready"] === "true") === on;
    };
    const wasSet = await isSet();
    await this.kubectl(...(on ? ["apply"] : ["delete", "--ignore-not-found"]), "-f", markPodsPath);
    if (wasSet) return;
    await this.lab.waitUntil(`markPodsNotReady to be ${on}`, isSet, { timeoutMs: 90_000 });
    await sleep(MARK_PODS_SPREAD_MS);
  }

  #controllerLease(): Promise<LeaseObject> {
    return this.lab.get(`/apis/coordination.k8s.io/v1/namespaces/${berthNamespace}/leases/berth-controller`);
  }

  /** Returns the nodes of the two ready controllers. If they share a node, it replaces the standby first. */
  controllerNodes(): Promise<readonly [active: string, standby: string]> {
    const probe = async () => {
      const [{ spec }, pods] = await Promise.all([this.#controllerLease(), this.pods("controller")]);
      const active = pods.filter(isPodReady).find(({ metadata }) => spec.holderIdentity?.startsWith(metadata.uid));
      const standby = pods.filter(isPodReady).find((pod) => pod !== active);
      if (active === undefined || standby === undefined) return undefined;
      if (active.spec.nodeName !== standby.spec.nodeName) return [active.spec.nodeName, standby.spec.nodeName] as const;
      await this.kubectl("-n", berthNamespace, "delete", "pod", standby.metadata.name);
      return undefined;
    };
    return this.lab.waitFor("two ready controllers on different nodes", probe, { timeoutMs: 90_000 });
  }

  /** Turns keepConnections and answerPing on as the manual says, and waits for the rolling update. */
  async applyNftablesPatch(): Promise<void> {
    const patch = optionalManifestPath("nftables-patch");
    await this.kubectl("-n", berthNamespace, "patch", "daemonset", "berth-speaker", "--patch-file", patch);
    await this.ready();
  }

  /** Turns keepConnections and answerPing on, and waits until they work on every node. */
  async enableNftables(): Promise<void> {
    await this.applyNftablesPatch();
    const isWorking = async () => {
      for (const { name } of this.lab.nodes) {
        const lease = await this.speakerLease(name);
        const report = lease && readNftablesReport(lease);
        if (report?.working.length !== NFTABLES_FEATURES.length)
          throw new Error(`${name}: ${report?.problems.join("; ")}`);
      }
    };
    await this.lab.eventually("the nftables rules on every node", isWorking);
  }

  async ready(): Promise<void> {
    const programs = ["deployment/berth-controller", "daemonset/berth-speaker"];
    await Promise.all(
      programs.map((what) => this.kubectl("-n", berthNamespace, "rollout", "status", what, "--timeout=180s")),
    );
    await this.#oneSpeakerEach();
  }

  /**
   * A rollout counts as complete while the last old speaker still runs next to the new one. Wait for it to exit: on a
   * node with two speakers, stopping one moves no address.
   */
  async #oneSpeakerEach(): Promise<void> {
    const isAlone = async () => {
      const pods = (await this.pods("speaker")).filter(({ metadata }) => metadata.deletionTimestamp === undefined);
      return pods.length === new Set(pods.map(({ spec }) => spec.nodeName)).size;
    };
    await this.lab.waitUntil("one speaker on each node", isAlone, { timeoutMs: 30_000 });
  }

  apply(...objects: readonly object[]): Promise<void> {
    return this.lab.apply(`${manifest(...objects)}\n`);
  }

  /** Deletes the Services of a namespace, and waits until their addresses are released. */
  async deleteServices(namespace: string): Promise<void> {
    const isInNamespace = ({ spec }: VipObject) => spec.services.some((one) => one.namespace === namespace);
    const uids = new Set((await this.vips()).filter(isInNamespace).map(({ metadata }) => metadata.uid));
    await this.kubectl("-n", namespace, "delete", "service", "--all", "--timeout=120s");
    const free = async () => !(await this.vips()).some(({ metadata }) => uids.has(metadata.uid));
    await this.lab.waitUntil(`the addresses of ${namespace} to be free`, free, { timeoutMs: 60_000 });
  }

  /**
   * Deletes a namespace and returns once its addresses are released. The pods and the namespace itself take ten seconds
   * longer, which the next test need not wait for.
   */
  async deleteNamespace(namespace: string): Promise<void> {
    await this.deleteServices(namespace);
    await this.kubectl("delete", "namespace", namespace, "--wait=false");
  }

  /**
   * Deletes a namespace with hundreds of Services and waits until it is gone. The API server deletes them one by one.
   */
  async deleteNamespaceAndWait(namespace: string): Promise<void> {
    const output = await this.lab.kubectl(["delete", "namespace", namespace], { timeoutMs: 480_000 });
    if (output.code !== 0) throw new Error(`the namespace ${namespace} is not gone: ${output.stderr}`);
  }

  rollout(name: string, namespace = "default", timeoutS = 60): Promise<string> {
    return this.kubectl("-n", namespace, "rollout", "status", `deployment/${name}`, `--timeout=${timeoutS}s`);
  }

  service(name: string, namespace = "default"): Promise<ServiceObject> {
    return this.lab.get<ServiceObject>(`/api/v1/namespaces/${namespace}/services/${name}`);
  }

  async ingress(name: string, namespace = "default"): Promise<readonly Ingress[]> {
    return (await this.service(name, namespace)).status.loadBalancer?.ingress ?? [];
  }

  /** Waits until the Service has exactly `count` addresses, and returns them in the order of its IP families. */
  async addresses(name: string, count: number, namespace = "default", timeoutMs = 30_000): Promise<readonly string[]> {
    const probe = async (): Promise<readonly string[] | undefined> => {
      const found = (await this.ingress(name, namespace)).map(({ ip }) => ip);
      return found.length === count ? found : undefined;
    };
    return this.lab.waitFor(`service ${namespace}/${name} to have ${count} addresses`, probe, { timeoutMs });
  }

  async address(name: string, namespace = "default", timeoutMs = 30_000): Promise<string> {
    return (await this.addresses(name, 1, namespace, timeoutMs))[0] ?? "";
  }

  vip(address: string): Promise<VipObject> {
    const ip = parseIp(address);
    if (!ip.ok) throw new Error(ip.reason);
    return this.lab.get<VipObject>(`/apis/berth.dev/v1alpha1/virtualips/${virtualIpName(ip.value)}`);
  }

  async vips(): Promise<readonly VipObject[]> {
    return (await this.lab.get<{ items: readonly VipObject[] }>("/apis/berth.dev/v1alpha1/virtualips")).items;
  }

  async holderRecord(address: string): Promise<HolderRecord> {
    const { status } = await this.vip(address);
    if (status?.holder === undefined) throw new Error(`${address} has no holder`);
    return status.holder;
  }

  /** Waits until the VirtualIPs of these addresses are deleted. */
  async untilReleased(...addresses: readonly string[]): Promise<void> {
    const areGone = async () => !(await this.vips()).some(({ spec }) => addresses.includes(spec.address));
    await this.lab.waitUntil(`${addresses.join(", ")} to be free`, areGone);
  }

  /**
   * Waits until the VirtualIP has a holder that `accept` approves and its Announced condition is True. Returns the
   * holder's node.
   */
  async holder(address: string, accept: (node: string) => boolean = () => true, timeoutMs = 30_000): Promise<string> {
    const probe = async (): Promise<string> => {
      const { status } = await this.vip(address);
      const announced = status?.conditions?.some(({ type, status: now }) => type === "Announced" && now === "True");
      const node = status?.holder?.node ?? "";
      if (node !== "" && announced === true && accept(node)) return node;
      throw new Error(`its status is ${JSON.stringify(status)}`);
    };
    return this.lab.waitFor(`a holder of ${address}`, probe, { timeoutMs });
  }

  /** Returns every address with its Services, holder and epoch, so that a test can check that nothing moved. */
  async snapshot(): Promise<unknown> {
    const vips = await this.vips();
    return vips
      .map(({ metadata, spec, status }) => ({
        uid: metadata.uid,
        address: spec.address,
        services: spec.services.map(({ namespace, name }) => `${namespace}/${name}`),
        node: status?.holder?.node,
        epoch: status?.holder?.epoch,
      }))
      .sort((a, b) => (a.address < b.address ? -1 : 1));
  }

  async pods(component: "controller" | "speaker"): Promise<readonly PodObject[]> {
    const selector = `app.kubernetes.io%2Fname%3Dberth%2Capp.kubernetes.io%2Fcomponent%3D${component}`;
    const path = `/api/v1/namespaces/${berthNamespace}/pods?labelSelector=${selector}`;
    return (await this.lab.get<{ items: readonly PodObject[] }>(path)).items;
  }

  async speakerMetrics(node: string): Promise<string> {
    return (await this.lab.exec(node, [this.lab.toolsPath, "get", "http://127.0.0.1:7473/metrics"])).stdout;
  }

  async controllerMetrics({ spec, status }: PodObject): Promise<string> {
    const url = `http://${status.podIP}:7472/metrics`;
    return (await this.lab.exec(spec.nodeName, [this.lab.toolsPath, "get", url])).stdout;
  }

  async speakerOn(node: string): Promise<string> {
    return (await this.#speakerPod(node)).metadata.name;
  }

  /** Returns the parsed Lease of a node's speaker, or undefined if it cannot be parsed. */
  async speakerLease(node: string): Promise<SpeakerLease | undefined> {
    const path = `/apis/coordination.k8s.io/v1/namespaces/${berthNamespace}/leases/${speakerLeaseName(node)}`;
    return parseSpeakerLease(await this.lab.get<Json>(path));
  }

  /** Waits until every speaker and the active controller have renewed their Lease after `afterMs` (Unix time). */
  async untilLeasesRenewed(afterMs: number, timeoutMs = 90_000): Promise<void> {
    const path = `/apis/coordination.k8s.io/v1/namespaces/${berthNamespace}/leases`;
    const haveRenewed = async () => {
      const { items } = await this.lab.get<{ items: { spec: { renewTime: string } }[] }>(path);
      return items.every(({ spec }) => Date.parse(spec.renewTime) > afterMs);
    };
    await this.lab.waitUntil("every Lease to be renewed", haveRenewed, { timeoutMs, everyMs: 200 });
  }

  async untilLayer2GroupIs(...expected: readonly string[]): Promise<void> {
    const check = async () => {
      const leases = await Promise.all(this.lab.nodes.map(({ name }) => this.speakerLease(name)));
      const members = leases.flatMap((lease) => (lease !== undefined && isInLayer2(lease) ? lease.node : []));
      if (members.join() !== expected.join()) throw new Error(`the group is ${members.join()}`);
    };
    await this.lab.eventually(`the layer 2 group to be ${expected.join()}`, check, { timeoutMs: 40_000 });
  }

  async #speakerPod(node: string): Promise<PodObject> {
    const pod = (await this.pods("speaker")).find(
      ({ spec, metadata }) => spec.nodeName === node && metadata.deletionTimestamp === undefined,
    );
    if (pod === undefined) throw new Error(`no speaker pod on ${node}`);
    return pod;
  }

  /**
   * Replaces the speaker's pod to avoid the kubelet's restart back-off. A killed container restarts at once the first
   * time, after 10 s the second time, and then after twice as long each time, up to five minutes.
   */
  async refreshSpeaker(node: string): Promise<void> {
    const { metadata, status } = await this.#speakerPod(node);
    const restarts = status.containerStatuses?.[0]?.restartCount ?? 0;
    if (restarts < 2) return;
    await this.kubectl("-n", berthNamespace, "delete", "pod", metadata.name);
    await this.ready();
  }

  /** Events of one reason about one object, newest last. */
  async events(name: string, reason: string, namespace = "default"): Promise<readonly { readonly message: string }[]> {
    const selector = `involvedObject.name%3D${name}%2Creason%3D${reason}`;
    const path = `/api/v1/namespaces/${namespace}/events?fieldSelector=${selector}`;
    return (await this.lab.get<{ items: readonly { message: string }[] }>(path)).items;
  }

  /**
   * Waits for the first successful request. kube-proxy takes a second to learn of an address, which should not count
   * against Berth. An earlier SYN leaves an untranslated conntrack entry on the node for two minutes. A later client
   * with the same source port would hit that entry, and the test would count a lost connection.
   * With ECMP, a success shows only that one node is ready, so pass the number of `paths` (see `untilPaths`).
   */
  async waitUntilReachable(client: string, where: string, { mode = "http" as Mode, paths = 1 } = {}): Promise<void> {
    const first = this.lab.connect(client, where, { mode, everyMs: 50 });
    await Promise.all([first.untilOk(3), first.untilPaths(paths)]).finally(() => first.process.stop());
    await this.deleteConntrackEntries(where.replace(/:\d+$/, "").replace(/[[\]]/g, ""), "SYN_SENT");
  }

  /** Deletes every node's entries for TCP connections to an address, or only those in one state. */
  async deleteConntrackEntries(address: string, state?: string): Promise<void> {
    const command = ["conntrack", "-D", "-f", address.includes(":") ? "ipv6" : "ipv4", "-d", address, "-p", "tcp"];
    if (state !== undefined) command.push("--state", state);
    await Promise.all(this.lab.nodes.map(({ name }) => this.lab.exec(name, command)));
  }

  /** Waits until each address is announced and reachable from the client c1. */
  async expectReachable(...addresses: readonly string[]): Promise<void> {
    const check = async (address: string): Promise<void> => {
      await this.holder(address);
      await this.waitUntilReachable("c1", target(address));
    };
    await Promise.all(addresses.map(check));
  }

  /**
   * Sends `count` ARP requests or neighbour solicitations from an outside client, and returns the sorted MACs that
   * reply.
   */
  async replyingMacs(address: string, client = "c1", count = 3, device = "eth0"): Promise<readonly string[]> {
    const v6 = address.includes(":");
    const capture = await this.lab.capture(`${client}%${device}`, v6 ? "icmp6" : "arp");
    const from = Date.now();
    try {
      for (let round = 0; round < count; round += 1) {
        const probe = v6 ? ["ndisc6", "-m", "-r", "1", address, device] : ["arping", "-c", "1", "-i", device, address];
        await this.lab.exec(client, probe, { timeoutMs: 10_000 });
      }
    } finally {
      await capture.stop();
    }
    const host = this.lab.host(client);
    const own = device === "eth0" ? host.mac : secondInterfaceOf(host).mac;
    const macs = capture.decoded.flatMap((frame) => {
      if (frame.timeMs < from || frame.source === own) return [];
      if (frame.arp?.operation === "reply" && frame.arp.senderIp === address) return [frame.arp.senderMac];
      if (frame.nd?.kind === "advertisement" && frame.nd.target === address) return [frame.nd.linkLayerAddress ?? "?"];
      return [];
    });
    return [...new Set(macs)].sort();
  }
}

/** ADDRESS:PORT with the brackets that IPv6 needs. */
export function target(address: string, port = 80): string {
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}
