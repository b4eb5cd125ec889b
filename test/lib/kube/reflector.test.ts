// biome-ignore-all lint/style/noExcessiveLinesPerFile: much of this file is tables of cases
import { describe, expect, test } from "@jest/globals";
import { KubeError } from "../../../lib/kube/errors.ts";
import { initialReflector, LIST_TIMEOUT_MS, stepReflector, WATCH_IDLE_MS } from "../../../lib/kube/reflector.ts";
import {
  classifyFailure,
  type ReflectorEffect,
  type ReflectorFailure,
  type ReflectorInput,
  type ReflectorState,
} from "../../../lib/kube/reflector-types.ts";

const a = { metadata: { name: "a" } };
const b = { metadata: { name: "b" } };
const expired: ReflectorFailure = { kind: "expired", retryAfterMs: undefined };
const unanswered: ReflectorFailure = { kind: "unanswered", retryAfterMs: undefined };
const refused: ReflectorFailure = { kind: "refused", retryAfterMs: undefined };
const throttled: ReflectorFailure = { kind: "throttled", retryAfterMs: 7_000 };

type At = readonly [now: number, input: ReflectorInput];

const start: At = [0, { type: "start" }];
const listed = (request: number, resourceVersion: string, items = [a], continueToken = ""): ReflectorInput => ({
  type: "listed",
  request,
  items,
  resourceVersion,
  continueToken,
});
/** List request 1 has returned version 100, and watch 2 is open. */
const watching: readonly At[] = [start, [0, listed(1, "100")]];
const event = (watch: number, resourceVersion: string, type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK" = "ADDED") =>
  ({ type: "event", watch, event: type, object: b, resourceVersion }) as const;

/** An effect as one line, so that a row of the table reads like a log. */
function line(effect: ReflectorEffect): string {
  switch (effect.type) {
    case "list": {
      const within = effect.timeoutMs === LIST_TIMEOUT_MS ? "" : ` within ${effect.timeoutMs / 1000} s`;
      return `list ${effect.request} ${new URLSearchParams(effect.query)}`.trim() + within;
    }
    case "open-watch":
      return `watch ${effect.watch} from ${effect.query["resourceVersion"]}`;
    case "close-watch":
      return `close ${effect.watch}`;
    case "restarted":
      return `${effect.reason}${effect.delayMs > 0 ? " wait" : ""}`;
    case "deliver": {
      const { delivery } = effect;
      if (delivery.type !== "page") return delivery.type;
      const { items, first, last, rolledBack } = delivery;
      const part = first && last ? "replace" : first ? "first page" : last ? "last page" : "page";
      return `${part} ${items.length}${rolledBack ? " rolled back" : ""}`;
    }
  }
}

function run(inputs: readonly At[], seed = 1) {
  let state: ReflectorState = initialReflector(seed);
  let effects: readonly ReflectorEffect[] = [];
  let wakeAt: number | undefined;
  for (const [now, input] of inputs) ({ state, effects, wakeAt } = stepReflector(state, input, now));
  return { state, effects, wakeAt, lines: effects.map(line) };
}

const rows: readonly [name: string, before: readonly At[], last: At, effects: readonly string[], phase: string][] = [
  ["start lists without a resourceVersion", [], start, ["list 1 limit=500"], "listing"],
  ["ignores a second start", [start], start, [], "listing"],
  [
    "delivers the last page and watches from its version",
    [start],
    [0, listed(1, "100")],
    ["replace 1", "watch 2 from 100"],
    "watching",
  ],
  [
    "delivers the first page at once and requests the next",
    [start],
    [0, listed(1, "100", [a], "t")],
    ["first page 1", "list 2 limit=500&continue=t"],
    "listing",
  ],
  [
    "delivers a middle page at once and requests the next",
    [start, [0, listed(1, "100", [a], "t")]],
    [0, listed(2, "100", [a, b], "u")],
    ["page 2", "list 3 limit=500&continue=u"],
    "listing",
  ],
  [
    "marks the last page as last",
    [start, [0, listed(1, "100", [a], "t")]],
    [0, listed(2, "100", [b])],
    ["last page 1", "watch 3 from 100"],
    "watching",
  ],
  [
    "marks the first page of a restarted list as first",
    [start, [0, listed(1, "100", [a], "t")], [5, { type: "relist" }]],
    [6, listed(3, "100", [b])],
    ["replace 1", "watch 4 from 100"],
    "watching",
  ],
  ["an empty list is delivered too", [start], [0, listed(1, "100", [])], ["replace 0", "watch 2 from 100"], "watching"],
  ["ignores the response to an older request", [start, [0, { type: "relist" }]], [0, listed(1, "100")], [], "listing"],
  [
    "restarts with smaller pages when a page is too large",
    [start, [0, listed(1, "100", [a], "t")]],
    [0, { type: "list-failed", request: 2, failure: { kind: "too-long", retryAfterMs: undefined } }],
    ["too-long", "list 3 limit=63"],
    "listing",
  ],
  [
    "lists without paging when the continue token expires",
    [start, [0, listed(1, "100", [a], "t")]],
    [0, { type: "list-failed", request: 2, failure: expired }],
    ["expired", "list 3"],
    "listing",
  ],
  [
    "a list that expires without a token backs off",
    [start],
    [0, { type: "list-failed", request: 1, failure: expired }],
    ["expired wait"],
    "waiting",
  ],
  [
    "backs off when a list gets no response",
    [start],
    [0, { type: "list-failed", request: 1, failure: unanswered }],
    ["unanswered wait"],
    "waiting",
  ],
  [
    "a list that is refused backs off",
    [start],
    [0, { type: "list-failed", request: 1, failure: refused }],
    ["refused wait"],
    "waiting",
  ],
  [
    "lists again after the back-off",
    [start, [0, { type: "list-failed", request: 1, failure: refused }]],
    [100, { type: "tick" }],
    ["list 2 limit=500"],
    "listing",
  ],
  [
    "does not list before the back-off ends",
    [start, [0, { type: "list-failed", request: 1, failure: refused }]],
    [49, { type: "tick" }],
    [],
    "waiting",
  ],
  ["ADDED", watching, [5, event(2, "101")], ["upsert"], "watching"],
  ["MODIFIED", watching, [5, event(2, "101", "MODIFIED")], ["upsert"], "watching"],
  ["DELETED", watching, [5, event(2, "101", "DELETED")], ["delete"], "watching"],
  ["a bookmark moves the version and nothing else", watching, [5, event(2, "150", "BOOKMARK")], [], "watching"],
  ["a bookmark at the same version is fine", watching, [5, event(2, "100", "BOOKMARK")], [], "watching"],
  [
    "an event of an older watch is ignored",
    [...watching, [5, { type: "watch-ended", watch: 2, failure: undefined }]],
    [6, event(2, "101")],
    [],
    "waiting",
  ],
  [
    "closed by the server: resumed at once from the last event",
    [...watching, [5, event(2, "101")]],
    [300_000, { type: "watch-ended", watch: 2, failure: undefined }],
    ["closed", "watch 3 from 101"],
    "watching",
  ],
  [
    "closed by the server: resumed from the last bookmark",
    [...watching, [5, event(2, "150", "BOOKMARK")]],
    [300_000, { type: "watch-ended", watch: 2, failure: undefined }],
    ["closed", "watch 3 from 150"],
    "watching",
  ],
  [
    "backs off when a watch closes at once without events",
    watching,
    [999, { type: "watch-ended", watch: 2, failure: undefined }],
    ["short-watch wait"],
    "waiting",
  ],
  [
    "resumes at once when a watch closes early after an event",
    [...watching, [5, event(2, "101")]],
    [6, { type: "watch-ended", watch: 2, failure: undefined }],
    ["closed", "watch 3 from 101"],
    "watching",
  ],
  [
    "410 in the watch lists at once",
    watching,
    [5, { type: "event-error", watch: 2, failure: expired }],
    ["close 2", "expired", "list 3 limit=500"],
    "listing",
  ],
  [
    "relists at once when the watch request returns 410",
    watching,
    [5, { type: "watch-ended", watch: 2, failure: expired }],
    ["expired", "list 3 limit=500"],
    "listing",
  ],
  [
    "410 after connections that failed lists at once: a restarted server has forgotten the version",
    [...watching, [5, { type: "watch-ended", watch: 2, failure: unanswered }], [10_000, { type: "tick" }]],
    [10_001, { type: "watch-ended", watch: 3, failure: expired }],
    ["expired", "list 4 limit=500"],
    "listing",
  ],
  [
    "backs off on a second 410 without an event in between",
    [...watching, [5, { type: "event-error", watch: 2, failure: expired }], [6, listed(3, "100")]],
    [7, { type: "event-error", watch: 4, failure: expired }],
    ["close 4", "expired wait"],
    "waiting",
  ],
  [
    "backs off when the connection is reset",
    watching,
    [5, { type: "watch-ended", watch: 2, failure: unanswered }],
    ["unanswered wait"],
    "waiting",
  ],
  [
    "resumes from the last version after a reset, without a list",
    [...watching, [5, event(2, "101")], [5, { type: "watch-ended", watch: 2, failure: unanswered }]],
    [105, { type: "tick" }],
    ["watch 3 from 101"],
    "watching",
  ],
  [
    "closes the watch and backs off on any other error event",
    watching,
    [5, { type: "event-error", watch: 2, failure: refused }],
    ["close 2", "refused wait"],
    "waiting",
  ],
  [
    "waits for Retry-After on a 429",
    watching,
    [5, { type: "watch-ended", watch: 2, failure: throttled }],
    ["throttled wait"],
    "waiting",
  ],
  [
    "checks the server's version after 90 s idle: the watch may be half-open or the server rolled back",
    watching,
    [WATCH_IDLE_MS, { type: "tick" }],
    ["close 2", "idle", "list 3 limit=1"],
    "listing",
  ],
  [
    "resumes the watch after the version check, and does not treat its one object as a full list",
    [...watching, [WATCH_IDLE_MS, { type: "tick" }]],
    [WATCH_IDLE_MS, listed(3, "170", [b], "t")],
    ["watch 4 from 100"],
    "watching",
  ],
  [
    "relists when the version check returns a lower version",
    [...watching, [WATCH_IDLE_MS, { type: "tick" }]],
    [WATCH_IDLE_MS, listed(3, "90", [b], "t")],
    ["list 4 limit=500"],
    "listing",
  ],
  [
    "relists after a back-off when the version check gets no response",
    [
      ...watching,
      [WATCH_IDLE_MS, { type: "tick" }],
      [WATCH_IDLE_MS, { type: "list-failed", request: 3, failure: unanswered }],
    ],
    [WATCH_IDLE_MS + 100, { type: "tick" }],
    ["list 4 limit=500"],
    "listing",
  ],
  ["does not check the version one millisecond early", watching, [WATCH_IDLE_MS - 1, { type: "tick" }], [], "watching"],
  [
    "restarts the 90 s idle timer on a bookmark",
    [...watching, [60_000, event(2, "150", "BOOKMARK")]],
    [WATCH_IDLE_MS, { type: "tick" }],
    [],
    "watching",
  ],
  [
    "marks a list with a lower version as rolled back",
    [...watching, [5, { type: "relist" }]],
    [6, listed(3, "90", [])],
    ["replace 0 rolled back", "rolled-back", "watch 4 from 90"],
    "watching",
  ],
  [
    "a version with fewer digits is lower",
    [...watching, [5, { type: "relist" }]],
    [6, listed(3, "99")],
    ["replace 1 rolled back", "rolled-back", "watch 4 from 99"],
    "watching",
  ],
  [
    "relists instead of delivering an event with a lower version",
    watching,
    [5, event(2, "99")],
    ["close 2", "rolled-back", "list 3 limit=500"],
    "listing",
  ],
  [
    "does not compare a non-numeric version",
    [start, [0, listed(1, "x9")]],
    [5, event(2, "x1")],
    ["upsert"],
    "watching",
  ],
  [
    "relist closes the watch and lists",
    watching,
    [5, { type: "relist" }],
    ["close 2", "commanded", "list 3 limit=500"],
    "listing",
  ],
  [
    "relist restarts a list in progress",
    [start],
    [5, { type: "relist" }],
    ["commanded", "list 2 limit=500"],
    "listing",
  ],
  [
    "a staleness check relists with a short timeout, because its connection may be dead too",
    watching,
    [5, { type: "relist-if-stale" }],
    ["close 2", "commanded", "list 3 limit=500 within 10 s"],
    "listing",
  ],
  [
    "the short timeout also applies to the next page",
    [...watching, [5, { type: "relist-if-stale" }]],
    [9, listed(3, "101", [a], "t")],
    ["first page 1", "list 4 limit=500&continue=t within 10 s"],
    "listing",
  ],
  [
    "the list after a staleness relist has the normal timeout",
    [...watching, [5, { type: "relist-if-stale" }], [10_005, { type: "list-failed", request: 3, failure: unanswered }]],
    [10_105, { type: "tick" }],
    ["list 4 limit=500"],
    "listing",
  ],
  [
    "a further staleness check then has the normal timeout too",
    [...watching, [5, { type: "relist-if-stale" }], [10_005, { type: "list-failed", request: 3, failure: unanswered }]],
    [10_006, { type: "relist-if-stale" }],
    ["commanded", "list 4 limit=500"],
    "listing",
  ],
  [
    "a staleness check has the normal timeout after a slow list, so that a slow server is not listed twice",
    [start, [3_000, listed(1, "100", [a], "t")], [5_000, listed(2, "100", [b])]],
    [5_005, { type: "relist-if-stale" }],
    ["close 3", "commanded", "list 4 limit=500"],
    "listing",
  ],
  ["a staleness check does not interrupt a list", [start], [5, { type: "relist-if-stale" }], [], "listing"],
  [
    "a staleness check during a version check relists",
    [...watching, [WATCH_IDLE_MS, { type: "tick" }]],
    [WATCH_IDLE_MS, { type: "relist-if-stale" }],
    ["commanded", "list 4 limit=500 within 10 s"],
    "listing",
  ],
  [
    "a staleness check between pages does not interrupt the list",
    [start, [0, listed(1, "100", [a], "t")], [5, { type: "relist-if-stale" }]],
    [6, listed(2, "100", [b])],
    ["last page 1", "watch 3 from 100"],
    "watching",
  ],
  [
    "a staleness check ends a back-off",
    [...watching, [5, { type: "watch-ended", watch: 2, failure: unanswered }]],
    [6, { type: "relist-if-stale" }],
    ["commanded", "list 3 limit=500 within 10 s"],
    "listing",
  ],
  [
    "relist ends a back-off",
    [...watching, [5, { type: "watch-ended", watch: 2, failure: unanswered }]],
    [6, { type: "relist" }],
    ["commanded", "list 3 limit=500"],
    "listing",
  ],
  [
    "relist honours the server's Retry-After",
    [...watching, [5, { type: "watch-ended", watch: 2, failure: throttled }]],
    [6, { type: "relist" }],
    [],
    "waiting",
  ],
  [
    "relist runs once Retry-After has passed",
    [...watching, [5, { type: "watch-ended", watch: 2, failure: throttled }], [6, { type: "relist" }]],
    [7_005, { type: "tick" }],
    ["list 3 limit=500"],
    "listing",
  ],
  [
    "retry-now ends a back-off",
    [...watching, [5, { type: "watch-ended", watch: 2, failure: unanswered }]],
    [6, { type: "retry-now" }],
    ["watch 3 from 100"],
    "watching",
  ],
  [
    "retry-now honours the server's Retry-After",
    [...watching, [5, { type: "watch-ended", watch: 2, failure: throttled }]],
    [6, { type: "retry-now" }],
    [],
    "waiting",
  ],
  ["retry-now leaves a watch alone", watching, [6, { type: "retry-now" }], [], "watching"],
  ["stop closes the watch", watching, [5, { type: "stop" }], ["close 2"], "stopped"],
  ["stop abandons a list", [start], [5, { type: "stop" }], [], "stopped"],
  ["ignores a response after stop", [start, [5, { type: "stop" }]], [6, listed(1, "100")], [], "stopped"],
  ["after stop a relist is ignored", [start, [5, { type: "stop" }]], [6, { type: "relist" }], [], "stopped"],
  [
    "start after stop lists",
    [...watching, [5, { type: "stop" }]],
    [6, { type: "start" }],
    ["list 3 limit=500"],
    "listing",
  ],
];

describe("the reflector", () => {
  test.each(rows)("%s", (_, before, last, effects, phase) => {
    const result = run([...before, last]);
    expect([result.lines, result.state.phase.type]).toEqual([effects, phase]);
  });

  test("the table covers every input type", () => {
    const kinds = new Set(rows.flatMap(([, before, last]) => [...before, last].map(([, input]) => input.type)));
    const all = [
      "event",
      "event-error",
      "list-failed",
      "listed",
      "relist",
      "relist-if-stale",
      "retry-now",
      "start",
      "stop",
      "tick",
      "watch-ended",
    ];
    expect([...kinds].sort()).toEqual(all);
  });

  test("back-off doubles from 0.1 s to 30 s, with a jitter of 50 to 100 %", () => {
    const delays: number[] = [];
    let state = run(watching, 42).state;
    let now = 0;
    for (let attempt = 0; attempt < 12; attempt++) {
      const watch = state.sequence;
      const failed = stepReflector(state, { type: "watch-ended", watch, failure: unanswered }, now);
      delays.push((failed.wakeAt ?? 0) - now);
      now = failed.wakeAt ?? 0;
      state = stepReflector(failed.state, { type: "tick" }, now).state;
    }
    for (const [attempt, delay] of delays.entries()) {
      const full = Math.min(30_000, 100 * 2 ** attempt);
      expect(delay).toBeGreaterThanOrEqual(full / 2 - 1e-6);
      expect(delay).toBeLessThanOrEqual(full);
    }
    expect(new Set(delays.map((delay, attempt) => (delay / 2 ** attempt).toFixed(3))).size).toBeGreaterThan(5);
  });

  test("after retry-now, a 429 delays the watch only by its Retry-After", () => {
    const waiting = run([...watching, [5, { type: "watch-ended", watch: 2, failure: unanswered }]]).state;
    const { state } = stepReflector({ ...waiting, failures: 20 }, { type: "retry-now" }, 10);
    const { wakeAt } = stepReflector(state, { type: "watch-ended", watch: state.sequence, failure: throttled }, 10);
    expect(wakeAt).toBe(7_010);
  });

  test("retry-now shortens the back-off after a 429 to its Retry-After", () => {
    // After a long outage, the watch reaches the restarted server before the Lease renewal does.
    const state = { ...run(watching).state, failures: 20 };
    const waiting = stepReflector(state, { type: "watch-ended", watch: 2, failure: throttled }, 10);
    expect(waiting.wakeAt).toBeGreaterThan(15_000);
    const shortened = stepReflector(waiting.state, { type: "retry-now" }, 500);
    expect(shortened).toMatchObject({ effects: [], wakeAt: 7_010 });
    expect(stepReflector(shortened.state, { type: "tick" }, 7_010).state.phase.type).toBe("watching");
    expect(stepReflector(waiting.state, { type: "retry-now" }, 8_000).state.phase.type).toBe("watching");
  });

  test("an event resets the failure count, but a list alone does not", () => {
    const failed = run([...watching, [5, { type: "watch-ended", watch: 2, failure: unanswered }]]);
    expect(failed.state.failures).toBe(1);
    const relisted = run([
      ...watching,
      [5, { type: "watch-ended", watch: 2, failure: unanswered }],
      [6, { type: "relist" }],
      [7, listed(3, "100")],
    ]);
    expect(relisted.state.failures).toBe(1);
    expect(stepReflector(relisted.state, event(4, "101"), 8).state.failures).toBe(0);
  });

  test("a watch that is refused three times in a row is followed by a list", () => {
    const fail = (watch: number): ReflectorInput => ({ type: "watch-ended", watch, failure: refused });
    const tick: ReflectorInput = { type: "tick" };
    const result = run([
      ...watching,
      [1, fail(2)],
      [1_000, tick],
      [1_001, fail(3)],
      [2_000, tick],
      [2_001, fail(4)],
      [9_000, tick],
    ]);
    expect(result.lines).toEqual(["list 5 limit=500"]);
  });

  test("waits at least for Retry-After and sets the wake time accordingly", () => {
    const result = run([...watching, [5, { type: "watch-ended", watch: 2, failure: throttled }]]);
    expect(result.wakeAt).toBe(7_005);
  });

  test("watches request bookmarks and a random timeout of 240 to 480 s", () => {
    const seconds = [1, 2, 3, 4, 5].map((seed) => {
      const effect = run(watching, seed).effects[1];
      if (effect?.type !== "open-watch") throw new Error("no watch");
      expect(effect.query).toMatchObject({ allowWatchBookmarks: "true", resourceVersion: "100" });
      return Number(effect.query["timeoutSeconds"]);
    });
    expect(Math.min(...seconds)).toBeGreaterThanOrEqual(240);
    expect(Math.max(...seconds)).toBeLessThanOrEqual(480);
    expect(new Set(seconds).size).toBeGreaterThan(2);
  });

  test("the state is a plain value", () => {
    const { state } = run([...watching, [5, event(2, "101")]]);
    expect(JSON.parse(JSON.stringify(state))).toEqual(state);
  });
});

describe("failureOf", () => {
  const table: readonly [KubeError, ReflectorFailure][] = [
    [new KubeError("gone", "", { status: 410, reason: "Expired" }), expired],
    [new KubeError("api-too-long", ""), { kind: "too-long", retryAfterMs: undefined }],
    [new KubeError("api-refused", "", { status: 400, reason: "Expired" }), expired],
    [new KubeError("api-timeout", ""), unanswered],
    [new KubeError("api-unreachable", ""), unanswered],
    [new KubeError("api-unavailable", "", { status: 429, retryAfterMs: 7_000 }), throttled],
    [new KubeError("api-unavailable", "", { status: 429 }), { kind: "throttled", retryAfterMs: undefined }],
    [new KubeError("api-unavailable", "", { status: 503, retryAfterMs: 7_000 }), throttled],
    [new KubeError("api-unavailable", "", { status: 503 }), { kind: "throttled", retryAfterMs: undefined }],
    [new KubeError("api-unavailable", "", { status: 500 }), refused],
    [new KubeError("api-refused", "", { status: 403 }), refused],
    [new KubeError("not-found", "", { status: 404 }), refused],
  ];
  test.each(table)("%#", (error, failure) => {
    expect(classifyFailure(error)).toEqual(failure);
  });
});
