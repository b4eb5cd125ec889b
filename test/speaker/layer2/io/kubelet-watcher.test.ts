import { expect, test } from "@jest/globals";
import { KubeletWatcher } from "../../../../speaker/layer2/io/kubelet-watcher.ts";
import { FakeTime } from "../../../lib/kube/fakes.ts";
import { nodeObject } from "../../../sim/world/objects.ts";
import { healthyView } from "../../nftables/steering-fixtures.ts";

function watching() {
  const time = new FakeTime();
  const connections: { host: string; accept(): void; close(isRefused: boolean): void; isCancelled: boolean }[] = [];
  const reports: string[] = [];
  const watcher = new KubeletWatcher({
    ...{ clock: time, scheduler: time },
    post: (input) => input.type === "kubelet-port" && reports.push(`${input.node} ${input.status}`),
    openConnection: ({ host }, accept, close) => {
      const connection = { host, accept, close, isCancelled: false };
      connections.push(connection);
      return () => Object.assign(connection, { isCancelled: true });
    },
  });
  const update = (node = {}, avoidsDeadNodes = true) => {
    // n9 has no speaker's Lease.
    const nodes = new Map(["n2", "n9"].map((name) => [name, nodeObject({ internalIps: ["10.0.0.2"], ...node })]));
    watcher.update({ ...healthyView(), node: "n1", nodes, avoidsDeadNodes });
  };
  update();
  return { time, connections, reports, update };
}

test("one connection stays open, and a refusal after it closes means that the kubelet has stopped", async () => {
  const { time, connections, reports, update } = watching();
  connections[0]?.accept();
  update();
  await time.advance(3_600_000);
  expect(connections).toHaveLength(1);
  connections[0]?.close(false);
  await time.advance(50);
  expect(reports).toEqual(["n2 open"]);
  connections[1]?.close(true);
  await time.advance(100);
  connections[2]?.close(false);
  expect(reports).toEqual(["n2 open", "n2 stopped", "n2 unreachable"]);
});

test.each([
  ["a firewall refuses each connection", false, 60_000, "n2 unreachable"],
  ["the server closes each connection at once", true, 2_000, "n2 open"],
])("if %s, the attempts slow down and the kubelet never counts as stopped", async (_, accepts, waitMs, report) => {
  const { time, connections, reports } = watching();
  const end = () => {
    if (accepts) connections.at(-1)?.accept();
    connections.at(-1)?.close(!accepts);
  };
  for (let attempt = 0; attempt < 10; attempt++) {
    end();
    await time.advance(waitMs);
  }
  end();
  await time.advance(waitMs - 1);
  expect([connections.length, [...new Set(reports)]]).toEqual([11, [report]]);
});

test.each([
  ["the Node is NotReady", { ready: false }, true, []],
  ["avoidDeadNodes stops working", {}, false, []],
  ["the node's address changes", { internalIps: ["10.0.0.3"] }, true, ["10.0.0.3"]],
])("the connection is closed when %s", (_, node, isEnabled, open) => {
  const { connections, update } = watching();
  update(node, isEnabled);
  expect(connections.filter(({ isCancelled }) => !isCancelled).map(({ host }) => host)).toEqual(open);
});
