/** Runs `make install` in the lab. */
import { expect } from "@jest/globals";
import { root } from "../../scripts/image/names.ts";
import { type Output, run } from "../lab/host/run.ts";
import type { Lab } from "../lab/lab.ts";
import { berthNamespace } from "./berth.ts";

/** `--old-file` keeps make from running npm in a copy of the repository. */
export const makeIn = (directory: string) => [
  "make",
  "-s",
  "-C",
  directory,
  "--old-file=node_modules/.installed",
  "install",
];

export function installer(lab: Lab, helm: { run(...args: readonly string[]): Promise<string> }) {
  // If a build fails, its fallback must not reach this machine's Docker.
  const env = { ...process.env, KUBECONFIG: lab.kubeconfigPath, DOCKER_HOST: `unix://${root}/build/no-docker.sock` };
  const options = { env, timeoutMs: 500_000 };
  return {
    options,
    install: (...variables: readonly string[]) => run([...makeIn(root), ...variables], options),
    values: async () => JSON.parse(await helm.run("get", "values", "berth", "-n", berthNamespace, "-o", "json")),
  };
}

export function expectReady({ code, stdout, stderr }: Output): void {
  expect({ code, output: stdout + stderr }).toEqual({ code: 0, output: expect.stringContaining("Berth is ready") });
}

/** Looks like MetalLB's DaemonSet, but has no pods. */
export function metallbDaemonSet(namespace: string) {
  const labels = { app: "metallb" };
  const containers = [{ name: "speaker", image: "lab.local/metallb/speaker:1" }];
  const template = { metadata: { labels }, spec: { nodeSelector: { "no-such-label": "true" }, containers } };
  const spec = { selector: { matchLabels: labels }, template };
  return { apiVersion: "apps/v1", kind: "DaemonSet", metadata: { name: "speaker", namespace }, spec };
}
