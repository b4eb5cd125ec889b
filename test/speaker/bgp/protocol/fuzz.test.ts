/** Seeded random input for the codec and the session. See fuzz.ts for how to run it longer. */
import { expect } from "@jest/globals";
import { SESSION_DOWN_REASONS } from "../../../../speaker/bgp/protocol/failures.ts";
import { longTest } from "../../../long-test.ts";
import { assertSame, FuzzRandom, forEachInput, mutateBytes, RUNS, SEED } from "../../layer2/packet/fuzz.ts";
import {
  KEEPALIVE,
  manyAddresses,
  ROUTE_REFRESH,
  ROUTER_UPDATE,
  routerOpen,
  routesAfter,
  SimulatedSession,
  wireMessage,
} from "./fixtures.ts";

const VALID = [routerOpen(), KEEPALIVE, ROUTER_UPDATE, ROUTE_REFRESH, wireMessage(3, "0602 03 627965")];

/** Most mutations break the header, so half of the inputs get a valid one. */
function mutateMessage(random: FuzzRandom): Uint8Array {
  if (random.below(2) === 0) return mutateBytes(random, VALID);
  const valid = random.of(VALID.filter((one) => one !== KEEPALIVE));
  return wireMessage(valid[18] ?? 0, mutateBytes(random, [valid.subarray(19)]).toHex());
}

longTest("any bytes have the same effect however TCP splits them, and leave a short, printable status", () => {
  const reasons = new Set<string>();
  forEachInput(mutateMessage, (input) => {
    for (const greeting of [[], [routerOpen(), KEEPALIVE]]) {
      const whole = new SimulatedSession().connect().receive(...greeting, input);
      const split = new SimulatedSession().connect().receive(...greeting);
      for (let at = 0; at < input.length; at += 7) split.receive(input.subarray(at, at + 7));
      assertSame([split.status, split.closes], [whole.status, whole.closes]);
      assertSame(/^(?:\P{C}{0,300})$/u.test(whole.status.message) && !whole.status.message.includes("undefined"), true);
      reasons.add(whole.status.reason);
    }
  });
  expect([...reasons].sort()).toEqual([
    "",
    "Connecting",
    "Notification",
    "ProtocolError",
    "SessionConflict",
    "WrongASN",
  ]);
});

longTest("after any events, the status lists what the router has, and an idle session has sent all routes", () => {
  const random = new FuzzRandom(SEED);
  const addresses = manyAddresses(12);
  const session = new SimulatedSession();
  const events = [
    () => session.setRoutes(addresses.filter(() => random.below(2) === 0)),
    () => session.advance(random.below(4_000)),
    () => session.receive(random.of([KEEPALIVE, ROUTER_UPDATE, ROUTE_REFRESH])),
    () => session.receive(random.below(10) === 0 ? mutateMessage(random) : KEEPALIVE),
    () => random.below(10) === 0 && session.step({ type: "closed", errorCode: random.of([undefined, "ETIMEDOUT"]) }),
    () => session.state.phase === "idle" && session.establish(),
    () => {
      session.isRouterReading = !session.isRouterReading;
      if (session.isRouterReading) session.step({ type: "written" });
    },
  ];
  let establishedSteps = 0;
  for (let run = 0; run < RUNS; run++) {
    random.of(events)();
    const { isEstablished, reason, announced } = session.status;
    assertSame(isEstablished || SESSION_DOWN_REASONS.some((one) => one === reason), true);
    assertSame([...announced].sort(), isEstablished ? [...routesAfter(session.sent)].sort() : []);
    if (isEstablished && session.isRouterReading)
      assertSame([...announced].sort(), [...session.state.routes.keys()].sort());
    establishedSteps += Number(isEstablished);
  }
  expect(establishedSteps).toBeGreaterThan(RUNS / 4);
});
