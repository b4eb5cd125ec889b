/** Which addresses `--announce-every` announces again. */
import { expect, test } from "@jest/globals";
import { initialAddressState } from "../../../../speaker/layer2/election/state.ts";
import { announceHeldAddressesOnce } from "../../../../speaker/layer2/node/table.ts";
import { virtualIP } from "../../../sim/world/objects.ts";

test("re-announces each address that the record gives this node, on all its interfaces, but none that is moving", () => {
  const holder = { instance: "i", interface: "eth0", mac: "", epoch: 1, from: "", since: "", reason: "first-holder" };
  const one = (address: string, node: string) =>
    initialAddressState({ ...virtualIP(address, 1), holder: { ...holder, node } }, 0);
  const handing = { to: "n2", epoch: 2, untilMs: 1_000, writtenByThisNode: false };
  const passing = { kind: "write", action: "hand-over", to: "n2", epoch: 2, reason: "hand-over-preferred" } as const;
  const addresses = [
    one("10.0.0.1", "n1"),
    // Taken over on the detector's verdict, so the record still names the failed node.
    one("10.0.0.2", "n2"),
    { ...one("10.0.0.3", "n1"), handOver: handing },
    { ...one("10.0.0.4", "n1"), task: passing },
  ];
  const table = [
    { address: "10.0.0.1", interface: "eth0" },
    { address: "10.0.0.1", interface: "eth1" },
    ...["10.0.0.2", "10.0.0.3", "10.0.0.4"].map((address) => ({ address, interface: "eth0" })),
  ];
  const announcement = { type: "announce", address: "10.0.0.1", reason: "first-holder", once: true };
  expect(announceHeldAddressesOnce({ node: "n1", table }, addresses)).toEqual([
    { ...announcement, interface: "eth0" },
    { ...announcement, interface: "eth1" },
  ]);
});
