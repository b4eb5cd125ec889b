import { expect, test } from "@jest/globals";
import { type PodChange, reviewMarks } from "./marks.ts";

function change(pod: string, state: PodChange["state"], timeMs = 0): PodChange {
  const [app = "", node = ""] = pod.split("-");
  return { timeMs, pod, node, app, state };
}

const start = ["pair-n2", "pair-n3", "single-n3"].map((pod) => change(pod, "ready"));
const dead = { node: "n3", reconnectedAt: 10_000 };
const LAST = "was marked although it was the last ready pod of its Service";

test.each([
  ["a mark on the dead node", [change("pair-n3", "marked"), change("pair-n3", "marked", 20_000)], 1, []],
  ["pods that Kubernetes made unready", [change("single-n3", "other")], 0, []],
  ["a mark on a live node", [change("pair-n2", "marked")], 1, ["pair-n2 on n2 was marked although its node was alive"]],
  [
    "a mark after the return",
    [change("pair-n3", "marked"), change("pair-n3", "ready"), change("pair-n3", "marked", 13_001)],
    2,
    ["pair-n3 on n3 was marked 3001 ms after its node returned"],
  ],
  ["a Service's only pod", [change("single-n3", "marked")], 1, [`single-n3 on n3 ${LAST}`]],
  ["the last ready pod", [change("pair-n2", "other"), change("pair-n3", "marked")], 1, [`pair-n3 on n3 ${LAST}`]],
])("%s", (_, changes, marks, wrongMarks) => {
  expect(reviewMarks([...start, ...changes], dead)).toEqual({ marks, wrongMarks });
});

test("even a brief mark is wrong if no node died", () => {
  const changes = [...start, change("pair-n3", "marked"), change("pair-n3", "ready")];
  expect(reviewMarks(changes).wrongMarks).toEqual(["pair-n3 on n3 was marked although its node was alive"]);
});
