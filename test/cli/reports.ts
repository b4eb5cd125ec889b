/** Runs the commands that report on a cluster. */

import { expect } from "@jest/globals";
import { runChecks } from "../../cli/doctor/checks.ts";
import type { Explanation } from "../../cli/explain/explanation.ts";
import { explainSubject } from "../../cli/explain/read.ts";
import { buildStatus } from "../../controller/view/status.ts";
import { fakeApiFor, type Lists, noSleep, observe } from "./fixtures.ts";

export const status = async (lists: Lists) => buildStatus(await observe(fakeApiFor(lists)));

export const explain = (lists: Lists, subject: string) =>
  explainSubject(
    {
      api: fakeApiFor(lists),
      namespace: "default",
      sleep: noSleep,
      forward: () => Promise.reject(new Error("unused")),
    },
    subject,
  ).then(expectConsistent);

/** A tick means that the check ran and passed, and the conclusion contradicts no line. */
export function expectConsistent(explanation: Explanation): Explanation {
  const { links, conclusion } = explanation;
  const passed = /^No problems found in these checks: (.*?)(\. |$)/.exec(conclusion)?.[1]?.split(", ");
  for (const link of links) {
    const text = link.lines.join("\n");
    if (link.state === "ok") {
      expect(Object.keys(link)).not.toEqual(expect.arrayContaining([expect.stringMatching(/isSkipped|wayOut/)]));
      expect(text).not.toMatch(/not check|not announced|announced by no node|ended \S+ ago/);
      expect(text).not.toMatch(/announced by (\S+) .*\n[^\n:]*\b\1\b[^\n:]* not eligible/s);
    } else if (passed !== undefined) {
      expect([link.state, link.wayOut]).toEqual(["open", undefined]);
      expect(passed).not.toContain(link.what);
    }
    if (link.what === "Used by" && text !== "<none>") expect(conclusion).not.toContain("can request this address");
  }
  return explanation;
}

/** The messages that are about an IPPool or report a problem. */
export async function doctor(lists: Lists) {
  const environment = { version: "v1.36.0", proxy: undefined, daemonSets: [], isInstalled: true };
  const findings = runChecks(await observe(fakeApiFor(lists)), environment);
  return findings.filter(({ isGood, message }) => !isGood || message.includes("IPPool")).map(({ message }) => message);
}
