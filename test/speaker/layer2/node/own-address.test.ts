/** The addresses that a speaker publishes for its peers to probe, and to pass packets to. */
import { expect, test } from "@jest/globals";
import { initialSpeakerState } from "../../../../speaker/layer2/node/initial-state.ts";
import type { SpeakerInput } from "../../../../speaker/layer2/node/state.ts";
import { stepSpeaker } from "../../../../speaker/layer2/node/step.ts";
import { link, nodeObject } from "../../../sim/world/objects.ts";
import { worker } from "./startup-inputs.ts";

/** Takes the interface's addresses, oldest first. */
function links(...cidrs: readonly string[]): SpeakerInput {
  const addresses = cidrs
    .map((cidr) => cidr.split("/"))
    .map(([address = "", length]) => ({ address, prefixLength: Number(length), metric: 0 }));
  return worker({ type: "links", links: [{ ...link("n1", true), addresses }] });
}

function node(internalIp: string, name = "n1"): SpeakerInput {
  return { type: "node", name, node: nodeObject({ internalIps: [internalIp] }) };
}

function published(...batches: readonly (readonly SpeakerInput[])[]): readonly (string | undefined)[] {
  let state = initialSpeakerState("n1", "i-n1", 0);
  return batches
    .flatMap((batch) => {
      const step = stepSpeaker(state, batch, 0);
      state = step.state;
      return step.effects.flatMap((effect) => (effect.type === "node-info" ? effect.nodeInfo.interfaces : []));
    })
    .map(({ address4, linkLocal }) => address4 || linkLocal);
}

test.each([
  ["the InternalIP over an older address", ["10.0.0.100/24", "10.0.0.12/24"], "10.0.0.12"],
  ["the InternalIP, even as a /32", ["10.0.0.100/24", "10.0.0.12/32"], "10.0.0.12"],
  ["the oldest address if the InternalIP is elsewhere", ["10.1.0.12/24", "10.1.0.100/24"], "10.1.0.12"],
  ["an address with a subnet over an older /32", ["10.1.0.100/32", "10.1.0.12/24"], "10.1.0.12"],
  ["a /32 over an IPv4 link-local address", ["169.254.0.1/16", "10.1.0.12/32"], "10.1.0.12"],
  ["the oldest IPv6 link-local address that is not a /128", ["fe80::1/128", "fe80::c/64", "fe80::2/64"], "fe80::c"],
])("prefers %s", (_, cidrs, expected) => {
  expect(published([node("10.0.0.12")], [links(...cidrs)])).toEqual([expected]);
  expect(published([links(...cidrs), node("10.0.0.12")])).toEqual([expected]);
});

test("follows changes of its own InternalIP only", () => {
  const inputs = [links("10.0.0.100/24", "10.0.0.12/24"), node("10.0.0.12"), node("10.0.0.100", "n2")];
  expect(published(...inputs.map((input) => [input]))).toEqual(["10.0.0.100", "10.0.0.12"]);
});
