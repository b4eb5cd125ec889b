/** Tests how `doctor` connects to Services and interprets the results. */

import { on, once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";
import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import type { Attempt, TestedTarget } from "../../../cli/doctor/causes.ts";
import { addConnections, chooseTargets, describeConnections } from "../../../cli/doctor/connections.ts";
import { failure } from "../../../cli/doctor/finding.ts";
import { checkReachability } from "../../../cli/doctor/reachability.ts";
import { fields } from "../../../lib/model/decode.ts";
import { controller, node, pod, service, slice, speaker, vip } from "../../objects.ts";
import { fakeApiFor, HEALTHY_CLUSTER, type Lists, loadSubject } from "../fixtures.ts";

const nodeAt = (name: string, address: string) => ({
  ...fields(node(name)),
  status: { conditions: [{ type: "Ready", status: "True" }], addresses: [{ type: "InternalIP", address }] },
});
const assigned = (name: string, spec: object, ip = "10.0.0.10") =>
  service(name, { ip, spec, condition: ["Assigned", ""] });

describe("interprets", () => {
  const CONNECTED: Attempt = { outcome: "connected", text: "connected" };
  const REFUSED: Attempt = { outcome: "refused", text: "connection refused" };
  const TIMED_OUT: Attempt = { outcome: "timed-out", text: "timed out", source: "10.0.0.99" };
  const NETWORK_HINT = "Check that this machine is on the nodes' network";
  const web = (spec: object): Lists => ({
    services: [assigned("web", { ports: [{ port: 80, targetPort: 81, nodePort: 30080 }], ...spec })],
  });

  /** Returns the finding about the first of these results for the Service "web". */
  async function diagnose(changes: Lists, ...results: readonly Partial<TestedTarget>[]): Promise<string | undefined> {
    const nodes = [nodeAt("n1", "10.0.0.1"), nodeAt("n2", "10.0.0.2")];
    const lists = { ...HEALTHY_CLUSTER, nodes, pods: [pod({ containerPort: 8080 })], ...web({}), ...changes };
    const { snapshot } = await loadSubject(lists, "web");
    const { targets } = chooseTargets(snapshot);
    const tested = results.flatMap((result) => targets.map((target) => ({ ...target, attempt: TIMED_OUT, ...result })));
    const [finding] = describeConnections(snapshot, tested, ["CNI hint"], true);
    expect(finding?.isGood).toBe(false);
    return finding?.message;
  }

  test.each<readonly [string, Lists, Partial<TestedTarget>, RegExp]>([
    [
      "a refusal as a wrong targetPort",
      {},
      { attempt: REFUSED, viaHolder: REFUSED },
      /do not listen on targetPort 81 \(they declare 8080\/TCP\)/,
    ],
    [
      "a refusal as another host's if the NodePort works",
      {},
      { attempt: REFUSED, viaHolder: CONNECTED },
      /only n1 \(MAC .* arping/,
    ],
    [
      "a timeout outside the source ranges",
      web({ loadBalancerSourceRanges: [" 192.0.2.0/24"] }),
      { viaHolder: CONNECTED },
      /allows only 192.0.2.0\/24, and this machine is 10.0.0.99/,
    ],
    [
      "a timeout inside the source ranges",
      web({ loadBalancerSourceRanges: ["10.0.0.0/24"] }),
      { viaHolder: CONNECTED },
      /NodePort 30080 on n1 \(10.0.0.1\) responds.*NAT.*CNI hint/,
    ],
    [
      "a NodePort that fails only on the holder",
      {},
      { viaHolder: TIMED_OUT, viaStandby: CONNECTED },
      /The fault is on n1.*firewall.*move 10.0.0.10 --to n2$/,
    ],
    [
      "a partial failure as one, and points to the pods",
      {},
      { accepted: 3 },
      /is only partly reachable .*\(5 of 8 connections failed: timed out\)\. (?!.*arping).*each pod.*pod network/,
    ],
    ["a timeout without a NodePort", {}, {}, /Run on n1: tcpdump/],
    ["a missing route", {}, { attempt: { outcome: "no-route", text: "no route" } }, /Add a route/],
    ["a timeout without ready pods", { endpointslices: [slice("web", "n2", false)] }, {}, /No pod is ready/],
  ])("%s", async (_, changes, result, pattern) => {
    expect(await diagnose(changes, result)).toMatch(pattern);
  });

  const fails = (viaHolder: Attempt) => ({ attempt: TIMED_OUT, viaHolder });

  test.each<readonly [string, readonly Partial<TestedTarget>[], readonly number[]]>([
    ["silence from all nodes as one problem", [fails(TIMED_OUT), fails(TIMED_OUT), fails(TIMED_OUT)], [3]],
    ["the same fault on one node as one problem", [fails(CONNECTED), fails(CONNECTED), { attempt: CONNECTED }], [2]],
    ["different faults as separate problems", [fails(CONNECTED), { attempt: REFUSED }, fails(TIMED_OUT)], [1, 1, 1]],
  ])("%s", async (_, results, sizes) => {
    const names = ["web", "api", "dns"];
    const lists = {
      ...HEALTHY_CLUSTER,
      services: names.map((name, at) =>
        assigned(name, { ports: [{ port: 80, nodePort: 30080 + at }] }, `10.0.0.1${at}`),
      ),
      virtualips: names.map((name, at) => vip(`10.0.0.1${at}`, name, { holder: at < 2 ? "n1" : "n2" })),
    };
    const { snapshot } = await loadSubject(lists, "web");
    const tested = chooseTargets(snapshot).targets.map((target, at) => ({
      ...target,
      attempt: TIMED_OUT,
      ...results[at],
    }));
    const findings = addConnections([], describeConnections(snapshot, tested, [], false));
    expect(findings.filter(({ isGood }) => !isGood).map(({ affected }) => affected?.length ?? 1)).toEqual(sizes);
    expect(findings.flatMap(Object.keys)).not.toContain("failed");
  });

  test("partial failures of several Services as one problem", async () => {
    const { snapshot } = await loadSubject(HEALTHY_CLUSTER, "web");
    const tested = chooseTargets(snapshot).targets.map((target) => ({ ...target, attempt: TIMED_OUT, accepted: 4 }));
    expect(addConnections([], describeConnections(snapshot, [...tested, ...tested], [], true))).toMatchObject([
      { cause: expect.stringMatching(/^Only partly reachable/) },
    ]);
  });

  test("silence as this machine's fault only if nothing else replied", async () => {
    const silent = { viaHolder: TIMED_OUT, viaStandby: TIMED_OUT };
    expect(await diagnose({}, silent)).toContain(NETWORK_HINT);
    expect(await diagnose({}, silent, { attempt: CONNECTED })).not.toContain(NETWORK_HINT);
    expect(await diagnose({}, silent, { accepted: 1 })).not.toContain(NETWORK_HINT);
  });
});

const WITHDRAWN = [{ type: "Announced", status: "False", reason: "NoEndpoint", message: "no ready endpoint" }];

test.each<readonly [string, Lists]>([
  ["has no holder", { virtualips: [vip("10.0.0.10", "web")] }],
  ["was withdrawn by its holder", { virtualips: [vip("10.0.0.10", "web", { holder: "n1", conditions: WITHDRAWN })] }],
  ["has a holder whose speaker has stopped", { leases: [speaker("n1", 60_000), controller()] }],
  ["has no VirtualIP", { virtualips: [] }],
])("a connection is no pass if the address %s", async (_, changes) => {
  const { snapshot } = await loadSubject({ ...HEALTHY_CLUSTER, ...changes }, "web");
  const attempt = { outcome: "connected", text: "connected" } as const;
  const tested = chooseTargets(snapshot).targets.map((target) => ({ ...target, attempt }));
  expect(describeConnections(snapshot, tested, [], true)).toMatchObject([
    { isWarning: true, message: expect.stringContaining("no node is known to announce the address") },
  ]);
});

test.each<readonly [string, Lists, Record<string, unknown>[]]>([
  [
    "goes under its address's problem, with the more specific cause",
    { endpointslices: [], pods: [] },
    [{ affected: [{ connection: expect.stringMatching(/^port 80: timed out. No pod matches/) }] }],
  ],
  ["keeps its own line if that problem cannot be the cause", {}, [{}, { message: expect.stringContaining("tcpdump") }]],
])("a failed connection %s", async (_, changes, expected) => {
  const { snapshot } = await loadSubject({ ...HEALTHY_CLUSTER, ...changes }, "web");
  const attempt = { outcome: "timed-out", text: "timed out" } as const;
  const tested = chooseTargets(snapshot).targets.map((target) => ({ ...target, attempt }));
  const reported = failure("A problem", [{ address: "10.0.0.10", services: "default/web" }]);
  expect(addConnections([reported], describeConnections(snapshot, tested, [], true))).toMatchObject(expected);
});

test("lists as skipped what it does not connect to", async () => {
  const services = [
    assigned("web", {
      ports: [
        { name: "a", port: 80 },
        { name: "b", port: 443 },
      ],
    }),
    assigned("dns", { ports: [{ port: 53, protocol: "UDP" }] }),
    ...["a", "b", "c", "d", "e"].map((name) => assigned(name, {})),
  ];
  const { snapshot } = await loadSubject({ ...HEALTHY_CLUSTER, services }, "web");
  expect(chooseTargets(snapshot).omissions).toEqual(
    [/other ports and addresses of default\/web:/, /to default\/e: .* only 5/, /to default\/dns: .*UDP/].map(
      (pattern) => ({
        isGood: true,
        isSkipped: true,
        message: expect.stringMatching(pattern),
      }),
    ),
  );
});

describe("on real sockets", () => {
  const LOOPBACK = "127.0.0.1";
  const listen = async (): Promise<Server> => {
    const listener = createServer((socket) => socket.destroy()).listen(0, LOOPBACK);
    await once(listener, "listening");
    return listener;
  };
  const portOf = (listener: Server): number => (listener.address() as AddressInfo).port;
  let server: Server;
  let closedPort = 0;

  beforeAll(async () => {
    server = await listen();
    const closed = await listen();
    closedPort = portOf(closed);
    await once(closed.close(), "close");
  });
  afterAll(() => void server.close());

  async function check(port: number, nodePort: number): Promise<string> {
    const lists = {
      ...HEALTHY_CLUSTER,
      nodes: [nodeAt("n1", LOOPBACK)],
      virtualips: [vip(LOOPBACK, "web", { holder: "n1" })],
      services: [assigned("web", { ports: [{ port, targetPort: 81, nodePort }] }, LOOPBACK)],
    };
    const findings = await checkReachability(fakeApiFor(lists), (await loadSubject(lists, "web")).snapshot, []);
    return findings.map(({ message }) => message).join("\n");
  }

  test("does not take a connection from a node as proof of the announcement", async () => {
    expect(await check(portOf(server), closedPort)).toMatch(
      /accepted a connection from this machine\nARP and NDP were not tested/,
    );
  });

  test("connects several times, because each connection may reach another pod", async () => {
    const arrivals = on(server, "connection");
    await check(portOf(server), closedPort);
    for (let count = 0; count < 8; count += 1) expect((await arrivals.next()).done).toBe(false);
    await arrivals.return?.();
  });

  test("compares a refused connection with the NodePort", async () => {
    expect(await check(closedPort, closedPort)).toMatch(/\(connection refused\). The NodePort refuses connections too/);
    expect(await check(closedPort, portOf(server))).toMatch(/\(connection refused\). NodePort \d+ on n1 .* responds/);
  });
});
