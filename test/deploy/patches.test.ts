/** A strategic merge patch merges `env` by name, but replaces the list of capabilities. */
import { readFileSync } from "node:fs";
import { expect, test } from "@jest/globals";
import { load } from "js-yaml";
import { speakerCommand } from "../../speaker/flags.ts";

interface Container {
  readonly env: readonly { readonly name: string }[];
  readonly securityContext: { readonly capabilities: { readonly add: readonly string[] } };
}

function readContainer(path: string): Container {
  const daemonSet = load(readFileSync(new URL(`../../deploy/${path}`, import.meta.url), "utf8"));
  return (daemonSet as { spec: { template: { spec: { containers: [Container] } } } }).spec.template.spec.containers[0];
}

const PATCHES = ["optional/avoid-dead-nodes-patch.yaml", "optional/nftables-patch.yaml"];

test.each(PATCHES)("%s adds NET_ADMIN to the manifest's capabilities", (path) => {
  const { add } = readContainer("parts/4-speaker.yaml").securityContext.capabilities;
  expect(readContainer(path).securityContext.capabilities.add).toEqual([...add, "NET_ADMIN"]);
});

test("the patches set different variables, all of which the speaker reads", () => {
  const names = PATCHES.flatMap((path) => readContainer(path).env.map(({ name }) => name));
  expect(names).toEqual([...new Set(names)]);
  expect(speakerCommand().options.map(({ envVar }) => envVar)).toEqual(expect.arrayContaining(names));
});
