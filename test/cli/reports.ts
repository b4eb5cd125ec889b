/** Runs the commands that report on a cluster. */

import { runChecks } from "../../cli/doctor/checks.ts";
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
  );

/** The messages that are about an IPPool or report a problem. */
export async function doctor(lists: Lists) {
  const environment = { version: "v1.36.0", proxy: undefined, daemonSets: [], isInstalled: true };
  const findings = runChecks(await observe(fakeApiFor(lists)), environment);
  return findings.filter(({ isGood, message }) => !isGood || message.includes("IPPool")).map(({ message }) => message);
}
