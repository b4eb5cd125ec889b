import { execFileSync } from "node:child_process";
import { expect, test } from "@jest/globals";
import { formatImportYaml, patchCommand } from "../../../cli/import/write.ts";
import { runImport } from "./run-import.ts";

test("keeps user-supplied text from breaking out of a YAML comment", () => {
  const { pools, yaml } = runImport(
    "metallb",
    JSON.stringify({
      "address-pools": [
        { name: "a\nkind: Secret\u2028b: 1\u0085c: 1", protocol: "layer2", addresses: ["10.0.0.0/28"] },
      ],
    }),
  );
  expect(Object.keys(pools)).toEqual(["a-kind-secret-b-1-c-1"]);
  expect(yaml.split(/[\r\n\u0085\u2028\u2029]/).filter((line) => /^\s*(kind: Secret|[bc]: 1)/.test(line))).toEqual([]);
});

test("quotes kubectl commands correctly for any annotation value", () => {
  const annotations = { "berth.dev/sharing-key": `it's "$HOME" \`id\` \\ \u2028ü`, old: null };
  const command = patchCommand({
    apiVersion: "v1",
    kind: "Service",
    metadata: { namespace: "a", name: "b", annotations },
  });
  const output = execFileSync("sh", ["-c", `kubectl() { printf '%s\\n' "$@"; }; ${command}`], { encoding: "utf8" });
  const words = output.trimEnd().split("\n");
  expect(words.slice(0, -1)).toEqual(["-n", "a", "patch", "service", "b", "--type=merge", "-p"]);
  expect(command).toMatch(/^[ -~]+$/);
  expect(JSON.parse(words.at(-1) ?? "")).toEqual({ metadata: { annotations } });
});

test("puts a pool's notes above it, other notes at the top and commands at the end", () => {
  const pool = {
    apiVersion: "berth.dev/v1alpha1",
    kind: "IPPool",
    metadata: { name: "a" },
    spec: { addresses: ["10.0.0.0/28"] },
  } as const;
  const patch = {
    apiVersion: "v1",
    kind: "Service",
    metadata: { namespace: "x", name: "s", annotations: { k: "v" } },
  } as const;
  const notes = [
    { about: "IPPool a", text: "is small" },
    { about: "", text: "look" },
    { about: "Service x/s", text: "is there" },
  ];
  const peers = { objects: [], newNames: new Map(), secretCommands: [] };
  expect(formatImportYaml("MetalLB", [pool], peers, [patch], notes, [])).toBe(`# Berth IPPools imported from MetalLB.
# - look
# - Service x/s: is there
---
# - is small
apiVersion: berth.dev/v1alpha1
kind: IPPool
metadata:
  name: a
spec:
  addresses:
    - 10.0.0.0/28
---
# Run these commands to patch Services before the Berth controller starts.
# kubectl -n x patch service s --type=merge -p '{"metadata":{"annotations":{"k":"v"}}}'
`);
});
