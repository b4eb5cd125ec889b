import { expect, test } from "@jest/globals";
import { createClient, stepClient } from "../../../speaker/dhcp/client.ts";
import { must } from "../../objects.ts";
import { ETH0, HELD, LEASE } from "./fake-lan.ts";

test.each([
  { name: "eth0", states: ["Bound"] },
  { name: "eth1", states: [] },
])("after a renewal on eth0, an ACK on $name gives the reports $states", ({ name, states }) => {
  const context = { now: 0, wallMs: 0, hasVirtualIp: () => true };
  const requests = { own: [{ request: HELD, interface: ETH0 }], listed: new Set([HELD.mac]), isWatchDown: false };
  const sent = stepClient(createClient(1, 0), { type: "requests", ...requests }, context);
  const { xid, mac } = must(sent.effects.find((effect) => effect.type === "send")).message;
  const reply = { type: "ack", xid, mac, ...LEASE, text: "" } as const;
  const { state } = stepClient(sent.state, { type: "reply", interface: name, reply }, context);
  expect(state.reports.map((report) => report.state)).toEqual(states);
});
