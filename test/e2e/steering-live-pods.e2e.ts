/**
 * With avoidDeadNodes, faults that can look like a dead node must reset no connection to a live pod. Each test runs a row
 * of the fault matrix, whose guarantees must hold too, while n2 holds the addresses of a Service with a pod on every node.
 */
import { afterEach, beforeAll, expect, test } from "@jest/globals";
import { MatrixFixture, VICTIM } from "../bench/matrix/fixture.ts";
import { violatedGuarantees } from "../bench/matrix/guarantees.ts";
import { rows } from "../bench/matrix/rows.ts";
import { runRow } from "../bench/matrix/run.ts";
import { setAvoidDeadNodes, untilRulesAreGone } from "./avoid-dead-nodes.ts";
import { useTenant } from "./fixture.ts";
import { SteeringFixture } from "./steering-fixture.ts";

const NAMES = ["cpu", "loss-20", "kill", "freeze-5", "rollout", "api-cut", "api-down"];
/** Under frame loss, a connection can stall for long without being reset. */
const STALL_TIMEOUT_MS = 300_000;

const fixture = useTenant("steering-live-pods");
const { lab, berth } = fixture;
// Applying the manifest removes the capability.
fixture.onCleanUp(() => setAvoidDeadNodes(berth, false).then(() => berth.install()));
const steering = new SteeringFixture(fixture, STALL_TIMEOUT_MS);
const matrix = new MatrixFixture(berth);
fixture.onCleanUp(() => matrix.clear());

beforeAll(() => Promise.all([steering.build(), matrix.build()]), 300_000);
afterEach(() => steering.clients.kill());

test.each(rows.filter(({ name }) => NAMES.includes(name)))(
  "$name resets no connection to a live pod",
  async (row) => {
    await matrix.untilPodsReady();
    await berth.rollout("web", fixture.tenant.ns);
    await steering.moveTo("n2");
    const live = lab.nodes.map(({ name }) => name).filter((name) => !(row.disconnects && name === VICTIM));
    const streams = await Promise.all(
      live.flatMap((node) => steering.addresses.map((to) => steering.clients.connectToPodOn(node, to, "stream"))),
    );
    const result = await runRow(matrix, row);
    await untilRulesAreGone(lab);
    await Promise.all(streams.map((stream) => stream.untilOk(10, 120_000)));
    for (const stream of streams) expect(await stream.finish()).toMatchObject({ failed: 0, connections: 1 });
    expect(violatedGuarantees(row.guarantees, result)).toEqual([]);
  },
  600_000,
);
