/**
 * Enables the web UI of a running cluster as the CLI suggests, opens it in a browser, and checks that it shows a move.
 */
import { execFile } from "node:child_process";
import { beforeAll, test } from "@jest/globals";
import { Chromium } from "../controller/web-ui/chromium.ts";
import { Spawned } from "../lab/network/spawned.ts";
import { berthNamespace, cliPath } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";

const ns = "ui";

const { lab, berth, tenant, onCleanUp } = useTenant(ns);
let browser: Chromium | undefined;
let forwarding: Spawned | undefined;

beforeAll(async () => {
  await tenant.deployBackends();
  await berth.apply(manualPool("small", ["10.99.0.44/31"]), tenant.serviceManifest("web", "small"));
  browser = await Chromium.start();
}, 900_000);

onCleanUp(async () => {
  await forwarding?.stop();
  await browser?.close();
  await berth.kubectl("-n", berthNamespace, "set", "env", "deployment/berth-controller", "BERTH_UI-");
});

const args = (...more: readonly string[]): string[] => [cliPath, "--kubeconfig", lab.kubeconfigPath, ...more];

function run(...more: readonly string[]): Promise<string> {
  return new Promise((resolve) => {
    execFile(process.execPath, args(...more), (_, out, problem) => resolve(`${out}${problem}`));
  });
}

test("the open page shows a move, also after its controller has been replaced", async () => {
  const address = await tenant.address("web");
  const from = await berth.holder(address);
  const [to = "", last = ""] = lab.nodes.map(({ name }) => name).filter((name) => name !== from);
  const off = await run("ui", "--port", "0");
  const [, command = ""] = /the status page is disabled.*: kubectl (.*)\n/.exec(off) ?? [off];
  await berth.kubectl(...command.split(" "));
  await berth.rollout("berth-controller", berthNamespace, 90);
  const ui = new Spawned([process.execPath, ...args("ui", "--port", "0")]);
  forwarding = ui;
  await ui.until("the page", ({ lines }) => lines.length > 0, 30_000);
  const [url = ""] = /^http:\/\/localhost:\d+\//.exec(ui.lines[0] ?? "") ?? [];
  await browser?.open(url, { width: 1440 });
  const row = `[...document.querySelectorAll("#addresses tr")].find((one) => one.textContent.includes("${address}"))`;
  const held = (node: string) => `${row}?.querySelector(".node").textContent.startsWith("${node}")`;
  await browser?.until(held(from));
  await run("-n", ns, "move", "web", "--to", to);
  await browser?.until(`${held(to)} && ${row}.querySelector("mark")`);
  await browser?.until(`document.querySelector("#moves").textContent.includes("${from} → ${to} (hand-over-asked)")`);
  await berth.kubectl("-n", berthNamespace, "delete", "pod", "-l", "app.kubernetes.io/component=controller");
  await berth.rollout("berth-controller", berthNamespace, 90);
  await run("-n", ns, "move", "web", "--to", last);
  await browser?.until(held(last));
}, 240_000);
