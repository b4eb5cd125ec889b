import { readFileSync } from "node:fs";
import { expect, test } from "@jest/globals";
import { runImport } from "./run-import.ts";

test("converts or reports every MetalLB field", () => {
  const content = readFileSync(new URL("./every-field.yaml", import.meta.url));
  const { pools, services, notes, problems, yaml } = runImport("metallb", content);
  const l2 = {
    interfaces: ["eth1"],
    nodeSelector: { matchLabels: { role: "edge" } },
    preferred: [{ weight: 60, selector: { matchLabels: { rack: "a" } } }],
  };
  expect(problems).toEqual([]);
  expect(pools).toEqual({
    office: {
      addresses: ["192.0.2.0/25", "2001:db8::10-2001:db8::1f"],
      autoAssign: false,
      avoidBuggyIPs: true,
      priority: 20,
      namespaces: ["shop"],
      namespaceSelector: { matchLabels: { team: "sales" } },
      serviceSelector: { matchExpressions: [{ key: "tier", operator: "In", values: ["front", "edge"] }] },
      l2,
    },
    guests: { addresses: ["198.51.100.10-198.51.100.20"], l2 },
    routed: { addresses: ["203.0.113.16/28"] },
  });
  // Berth understands MetalLB's annotations, so the Services need no changes.
  expect(services).toEqual({});
  expect(notes).toEqual(
    [
      "BGPAdvertisement uplink, BGPPeer router, BGPPeer unnumbered, BFDProfile quick, Community known",
      "IPPool office: Berth announces every Service",
      "IPPool guests: Berth announces every Service",
      "IPPool routed: MetalLB announces this pool's addresses over BGP",
      "needs spec.l2.interfaces",
    ].map((text) => expect.stringContaining(text)),
  );
  expect(yaml).not.toContain("not-to-be-printed");
});
