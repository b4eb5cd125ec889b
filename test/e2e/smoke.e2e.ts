/**
 * The basic end-to-end test: a Service gets an address that a client outside the cluster can reach. `make test-all`
 * runs this file with kube-proxy in both nftables and iptables mode (BERTH_LAB_PROXY).
 */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, expect, test } from "@jest/globals";
import { loadAll } from "js-yaml";
import { fields, items, type Json } from "../../lib/model/decode.ts";
import { changedFields, fluxStatus } from "../deploy/gitops.ts";
import { berthNamespace, manifestPath, target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool, service } from "./manifests.ts";
import { expectNoFailedConnections } from "./undisturbed.ts";

const ns = "smoke";
const annotations = { "berth.dev/pool": "smoke" };

describe("smoke test", () => {
  const { lab, berth, tenant } = useTenant(ns);

  beforeAll(async () => {
    await berth.apply(manualPool(ns, ["10.99.0.200-10.99.0.209", "fd99::200-fd99::209"]));
    await tenant.deploy("web", ["n2", "n3"]);
  }, 600_000);

  /** Checks the addresses at the same time, because most of each check is waiting. */
  function forEach(addresses: readonly string[], check: (address: string) => Promise<void>): Promise<unknown> {
    return Promise.all(addresses.map(check));
  }

  test("an address of each family is reached from outside, over HTTP, TCP and UDP", async () => {
    await berth.apply(service("web", { namespace: ns, families: "RequireDualStack", annotations }));
    const addresses = await tenant.addresses("web", 2);
    expect(addresses).toEqual([expect.stringMatching(/^10\.99\.0\.20\d$/), expect.stringMatching(/^fd99::20\d$/)]);
    expect((await berth.ingress("web", ns)).map(({ ipMode }) => ipMode)).toEqual(["VIP", "VIP"]);
    await forEach(addresses, async (address) => {
      await berth.holder(address);
      for (const [mode, port] of [
        ["http", 80],
        ["tcp", 9000],
        ["udp", 9000],
      ] as const) {
        await berth.waitUntilReachable("c1", target(address, port), { mode });
        const client = lab.connect("c1", target(address, port), { mode });
        await client.untilOk(20);
        expectNoFailedConnections(await client.finish());
      }
    });
    const row = await berth.kubectl("-n", ns, "get", "service", "web");
    expect(row).toContain(addresses.join(","));
  });

  test("Flux and Argo CD would report every object as ready and in sync", async () => {
    const flux = ["--server-side", "--force-conflicts", "--field-manager=kustomize-controller"];
    const diffs = await Promise.all([[], flux].map((options) => lab.kubectl(["diff", ...options, "-f", manifestPath])));
    for (const diff of diffs) expect(diff).toMatchObject({ code: 0, stdout: "" });
    const written = loadAll(readFileSync(manifestPath, "utf8")) as Json[];
    const stored = items(fields(JSON.parse(await berth.kubectl("get", "-f", manifestPath, "-o", "json")))["items"]);
    expect(stored.flatMap((object, at) => changedFields(written[at], object))).toEqual([]);
    const found = JSON.parse(await berth.kubectl("get", "ippool", "smoke", "-o", "json"));
    expect([...stored, found].map(fluxStatus)).toEqual([...written, found].map(() => "Current"));
  });

  test("exactly one node replies for an address, with the MAC in the holder record", async () => {
    await forEach(await tenant.addresses("web", 2), async (address) => {
      const node = await berth.holder(address);
      const { status } = await berth.vip(address);
      expect(status?.holder?.mac).toBe(lab.node(node).mac);
      expect(await berth.replyingMacs(address)).toEqual([lab.node(node).mac]);
    });
  });

  test("kubectl get shows the reasons, and the details only with -o wide", async () => {
    const [address = ""] = await tenant.addresses("web", 2);
    const node = await berth.holder(address);
    const cells = async (...args: readonly string[]) =>
      (await berth.kubectl("get", "--no-headers", ...args)).trim().split(/ +/);
    const age = expect.stringMatching(/^\d+[sm]/);
    const row = [address, "smoke", `${ns}/web`, "True", node, age, "Announced"];
    await berth.kubectl("wait", "--for=condition=Announced", `vip/${address}`);
    expect(await cells("vip", address)).toEqual(row);
    const details = [address, "eth0", lab.node(node).mac, "1", "first-holder"];
    expect(await cells("vip", address, "-o", "wide")).toEqual([...row, ...details]);
    const poolCells = await cells("ipp", "smoke");
    expect([poolCells[1], ...poolCells.slice(-3)]).toEqual(["Layer2", "True", "Valid", age]);
  });

  test("bgp without braces leaves a pool in layer 2 with a warning, which the braces remove", async () => {
    const name = "no-braces";
    const manifest = (bgp: string) =>
      `apiVersion: berth.dev/v1alpha1\nkind: IPPool\nmetadata: { name: ${name} }\nspec:\n  addresses: [10.50.0.0/28]\n  autoAssign: false\n  ${bgp}\n`;
    const untilRow = (pattern: RegExp) =>
      lab.waitUntil(`the pool to match ${pattern}`, async () =>
        pattern.test(await berth.kubectl("get", "ipp", name, "-o", "wide")),
      );
    try {
      await lab.apply(manifest(""));
      await untilRow(/ Layer2 .* True .*All addresses/);
      // This changes only the annotation, and not the spec's generation.
      await lab.apply(manifest("bgp:"));
      await untilRow(/ Layer2 .* True .*spec.bgp has no value/);
      await lab.waitFor("the warning event", async () => (await berth.events(name, "NullBlock"))[0]);
      await lab.apply(manifest("bgp: {}"));
      await untilRow(/ BGP .* True .*All addresses/);
    } finally {
      await berth.kubectl("delete", "ippool", name);
    }
  });

  test("probes the address first, then sends five rounds of gratuitous ARP in both forms, 1.1 s apart", async () => {
    const capture = await lab.capture("c1", "arp");
    await berth.apply(service("announced", { namespace: ns, annotations, app: "web" }));
    const address = await tenant.address("announced");
    const { mac } = lab.node(await berth.holder(address));
    const announcements = () =>
      capture.decoded.filter(({ arp }) => arp?.senderIp === address && arp.targetIp === address);
    await lab.waitUntil("ten announcements", () => announcements().length >= 10);
    await sleep(2_500);
    await capture.stop();
    const sent = announcements();
    const probes = capture.decoded.filter(({ arp }) => arp?.senderIp === "0.0.0.0" && arp.targetIp === address);
    expect(probes.filter(({ timeMs }) => timeMs < (sent[0]?.timeMs ?? 0)).length).toBeGreaterThanOrEqual(3);
    expect(sent.map(({ arp }) => arp?.operation)).toEqual(Array(5).fill(["request", "reply"]).flat());
    expect(sent.every(({ source, arp }) => source === mac && arp?.senderMac === mac)).toBe(true);
    expect(new Set(sent.filter(({ arp }) => arp?.operation === "reply").map(({ arp }) => arp?.targetMac))).toEqual(
      new Set([mac]),
    );
    const requests = sent.filter(({ arp }) => arp?.operation === "request").map(({ timeMs }) => timeMs);
    for (const [index, timeMs] of requests.slice(1).entries()) {
      expect(timeMs - (requests[index] ?? 0)).toBeGreaterThanOrEqual(1_000);
    }
    await berth.kubectl("-n", ns, "delete", "service", "announced");
  });

  test("with externalTrafficPolicy Local a node with the endpoint holds it, and the pod sees the client's address", async () => {
    await tenant.deploy("local", ["n3"]);
    const local = { namespace: ns, policy: "Local", families: "RequireDualStack", annotations } as const;
    await berth.apply(service("local", local));
    const addresses = await tenant.addresses("local", 2);
    await forEach(addresses, async (address) => {
      expect(await berth.holder(address)).toBe("n3");
      const client = lab.connect("c1", target(address));
      await client.untilOk(20);
      const summary = await client.finish();
      const seen = address.includes(":") ? lab.host("c1").ipv6 : lab.host("c1").ipv4;
      expect(Object.keys(summary.seenClients)).toEqual([seen]);
      expect(Object.keys(summary.nodes)).toEqual(["n3"]);
    });
    await tenant.deploy("local", ["n2"]);
    await forEach(addresses, async (address) => {
      expect(await berth.holder(address, (node) => node === "n2")).toBe("n2");
      expect(await berth.replyingMacs(address)).toEqual([lab.node("n2").mac]);
      const client = lab.connect("c1", target(address));
      await client.untilOk(20);
      await client.finish();
    });
  });

  test("a node annotation raises the log level of the running programs until it is removed", async () => {
    const logs = async (component: string): Promise<string> => {
      const ofIt = `app.kubernetes.io/component=${component}`;
      return berth.kubectl("-n", berthNamespace, "logs", "-l", ofIt, "--since=30s", "--tail=-1");
    };
    const bothLogged = (text: string) => async () =>
      (await logs("speaker")).includes(text) && (await logs("controller")).includes(text);
    await berth.kubectl("annotate", "node", "--all", "berth.dev/log-level=debug");
    await lab.waitUntil("both programs to switch to log level debug", bothLogged('"to":"debug"'));
    await lab.waitUntil("the speakers to log the candidate order", async () =>
      (await logs("speaker")).includes("best first"),
    );
    await berth.kubectl("annotate", "node", "--all", "berth.dev/log-level-");
    await lab.waitUntil("both programs to switch to log level info", bothLogged('"to":"info"'));
  });

  test("a Service of another load balancer's class is left alone", async () => {
    const foreign = service("foreign", { namespace: ns, annotations, app: "web" }) as { spec: object };
    await berth.apply({ ...foreign, spec: { ...foreign.spec, loadBalancerClass: "example.com/other" } });
    await berth.apply(service("after", { namespace: ns, annotations, app: "web" }));
    await tenant.address("after");
    const { metadata, status } = await berth.service("foreign", ns);
    expect(status).toEqual({ loadBalancer: {} });
    expect(metadata.finalizers).toBeUndefined();
  });
});
