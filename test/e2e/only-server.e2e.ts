/**
 * With avoidDeadNodes, the only server dies while it holds the addresses and runs one of the pods. It needs a lab with
 * one server. kube-proxy is in iptables mode, where the NAT rules that steering skips enforce the source ranges.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, expect, test } from "@jest/globals";
import { SHORT_OUTAGE_MS } from "../bench/dead-node/outage.ts";
import { nodesWithRules, untilRulesAreGone } from "./avoid-dead-nodes.ts";
import { target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { SteeringFixture } from "./steering-fixture.ts";

const fixture = useTenant("only-server");
const { lab, berth } = fixture;
const steering = new SteeringFixture(fixture);

beforeAll(async () => {
  const { ipv4, ipv6 } = lab.host("c1");
  await steering.build({ loadBalancerSourceRanges: [`${ipv4}/32`, `${ipv6}/128`] });
  await steering.moveTo("n1");
}, 300_000);

test("no new request fails, and no client outside the source ranges is served", async () => {
  expect(lab.servers.map(({ name }) => name)).toEqual(["n1"]);
  expect(await nodesWithRules(lab)).toEqual([]);
  const excluded = steering.addresses.map((address) => steering.clients.connect("c2", target(address)));
  const finishRequests = await steering.sendRequests();
  const fault = await steering.pull("n1");
  await sleep(SHORT_OUTAGE_MS);
  await expect(lab.get("/version")).rejects.toThrow("does not respond");
  expect(await nodesWithRules(lab)).not.toEqual([]);
  const returnMs = Date.now();
  await lab.plugCable("n1");
  await untilRulesAreGone(lab);
  await sleep(1_000);

  for (const { failed, failedInFlight, failedAfterReturn, slow } of await finishRequests({ ...fault, returnMs })) {
    expect({ failed, failedAfterReturn }).toEqual({ failed: failedInFlight, failedAfterReturn: 0 });
    expect(slow).toBeGreaterThan(0);
  }
  for (const { results } of excluded) {
    expect(results.filter(({ ok }) => ok)).toEqual([]);
    expect(results.filter(({ startMs }) => startMs > fault.afterMs).length).toBeGreaterThan(100);
  }
});

test("the event is written once the server is back", async () => {
  const check = async () => {
    const events = await Promise.all(["n2", "n3"].map((node) => berth.events(node, "AvoidingDeadNode")));
    const messages = events.flat().map(({ message }) => message);
    for (const address of steering.addresses)
      expect(messages).toContainEqual(expect.stringMatching(`^Node n1 seems dead.* ${address}\\b`));
  };
  await lab.eventually("an event for each address", check);
});
