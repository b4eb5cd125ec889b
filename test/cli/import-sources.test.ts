/** Tests where `import` finds another load balancer's configuration. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "@jest/globals";
import { importFrom } from "../../cli/import/import.ts";
import { readFiles, readProductConfig } from "../../cli/io/import-sources.ts";
import type { Json } from "../../lib/model/decode.ts";
import { fakeApiFor, service } from "./cluster.ts";

const POOL = { metadata: { name: "home", namespace: "metallb-system" }, spec: { addresses: ["10.0.0.10-10.0.0.20"] } };
const ADVERTISEMENT = { metadata: { name: "home", namespace: "metallb-system" }, spec: {} };

test("reads lists from the cluster and skips resources that it does not have", async () => {
  const lists: Readonly<Record<string, Json>> = {
    "/apis/metallb.io/v1beta1/ipaddresspools": {
      apiVersion: "metallb.io/v1beta1",
      kind: "IPAddressPoolList",
      items: [POOL],
    },
    "/apis/metallb.io/v1beta1/l2advertisements": {
      apiVersion: "metallb.io/v1beta1",
      kind: "L2AdvertisementList",
      items: [ADVERTISEMENT],
    },
    "/api/v1/services": { apiVersion: "v1", kind: "ServiceList", items: [service("web", { ip: "10.0.0.12" })] },
  };
  const none = fakeApiFor({});
  const files = await readProductConfig(
    { ...none, get: async (path) => lists[path] ?? (await none.get(path)) },
    "metallb",
  );
  const { objects, problems } = importFrom("metallb", files);
  expect(problems).toEqual([]);
  expect(objects).toEqual([
    expect.objectContaining({ kind: "IPPool", spec: expect.objectContaining({ addresses: ["10.0.0.10-10.0.0.20"] }) }),
  ]);
});

test("reads files and reports a missing one by name", () => {
  const directory = mkdtempSync(join(tmpdir(), "berth-import-"));
  const file = join(directory, "pools.yaml");
  writeFileSync(file, "a: 1\n");
  expect(readFiles([file])).toEqual([{ name: file, content: Buffer.from("a: 1\n") }]);
  rmSync(directory, { recursive: true });
  expect(() => readFiles([file])).toThrow(`cannot read ${file}`);
});
