import { describe } from "@jest/globals";
import { testRandomFaults } from "./random-seeds.ts";

describe("the invariants hold under random faults when some nodes are permanently off", () => {
  testRandomFaults([
    {
      name: "four nodes, one off",
      first: 60_001,
      count: 3,
      options: { nodes: 4, retiredNodes: 1, addresses: 3, faults: 5 },
    },
    {
      name: "five nodes, three off, no gateway",
      first: 70_001,
      count: 2,
      options: { nodes: 5, retiredNodes: 3, addresses: 3, faults: 5, gateway: false },
    },
  ]);
});
