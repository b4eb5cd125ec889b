/** The planned moves that open connections should survive. Each can run after any other. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ConnectionsFixture, Outcome } from "./fixture.ts";

/** Starts the connections on n1. */
async function fromFirstNode(fixture: ConnectionsFixture, action: () => Promise<unknown>): Promise<Outcome> {
  await fixture.moveTo("n1");
  return fixture.during(action);
}

export const SCENARIOS: Readonly<Record<string, (fixture: ConnectionsFixture) => Promise<Outcome>>> = {
  move: (fixture) => fromFirstNode(fixture, () => fixture.moveTo("n2")),
  "two-moves": (fixture) =>
    fromFirstNode(fixture, async () => {
      await fixture.moveTo("n3");
      await fixture.moveTo("n2");
    }),
  drain: (fixture) =>
    fromFirstNode(fixture, async () => {
      await fixture.cli("drain", "n1");
      for (const address of fixture.movable) await fixture.berth.holder(address, (node) => node !== "n1");
      await fixture.cli("undrain", "n1");
    }),
  /**
   * Traffic policy Local. The new pod runs on another node, and the connections end shortly before the old pod does.
   */
  rollout: async (fixture) => {
    const { berth } = fixture;
    const addresses = fixture.addressesOf("ingress");
    const next = (await berth.holder(addresses[0] ?? "")) === "n1" ? "n2" : "n1";
    return fixture.during(async () => {
      await berth.apply(fixture.ingressOn(next));
      for (const address of addresses) await berth.holder(address, (node) => node === next, 60_000);
      await sleep(12_000);
    }, addresses);
  },
  /** The speakers are replaced while they forward. */
  update: (fixture) =>
    fromFirstNode(fixture, async () => {
      await fixture.moveTo("n2");
      await fixture.berth.restartSpeakers();
    }),
};
