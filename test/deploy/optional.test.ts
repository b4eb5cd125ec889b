/**
 * Checks that the policies in deploy/optional use names that really exist, since otherwise they protect nothing.
 * test/e2e/admission.e2e.ts tests what they admit against a real API server.
 */
import { readFileSync } from "node:fs";
import { expect, test } from "@jest/globals";
import { loadAll } from "js-yaml";
import { FENCED_BY_ANNOTATION, speakerLeaseName } from "../../lib/model/speaker-lease.ts";
import { manifestPath } from "../../scripts/deploy/manifest.ts";

interface Policy {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace?: string };
  readonly spec: {
    readonly policyName?: string;
    readonly validationActions?: readonly string[];
    readonly failurePolicy?: string;
    readonly matchConditions?: readonly { readonly expression: string }[];
  };
}

const path = new URL("../../deploy/optional/node-bound-writes.yaml", import.meta.url);
const text = readFileSync(path, "utf8");
const objects = documents(text);

function documents(yaml: string): readonly Policy[] {
  return loadAll(yaml) as Policy[];
}

test("each policy is enforced by a binding that denies", () => {
  const policies = objects.filter((one) => one.kind === "ValidatingAdmissionPolicy");
  const bindings = objects.filter((one) => one.kind === "ValidatingAdmissionPolicyBinding");
  expect(policies.map((one) => one.metadata.name)).toEqual(["berth-speaker-holders", "berth-speaker-leases"]);
  expect(bindings.map((one) => one.spec.policyName)).toEqual(policies.map((one) => one.metadata.name));
  for (const one of bindings) expect(one.spec.validationActions).toEqual(["Deny"]);
  for (const one of policies) expect(one.spec.failurePolicy).toBe("Fail");
});

test("the policies name the real service account, Leases and annotation", () => {
  const account = documents(readFileSync(manifestPath, "utf8")).find(
    (one) => one.kind === "ServiceAccount" && one.metadata.name === "berth-speaker",
  );
  const user = `system:serviceaccount:${account?.metadata.namespace}:${account?.metadata.name}`;
  for (const one of objects.filter((each) => each.kind === "ValidatingAdmissionPolicy")) {
    expect(one.spec.matchConditions?.map((each) => each.expression)).toEqual([
      `request.userInfo.username == '${user}'`,
    ]);
  }
  expect(text).toContain(`'${speakerLeaseName("")}' + variables.node`);
  expect(text).toContain(`"'${FENCED_BY_ANNOTATION}'"`);
});
