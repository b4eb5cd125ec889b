/**
 * Redraws the pictures in docs/. `npx node test/demo/pictures.ts page` takes the screenshots of the status page, with
 * example data. `npx node test/demo/pictures.ts failover` records a real failover. Run `make demo` first, which leaves
 * the lab and the Service `hello` running.
 */

import { writeFileSync } from "node:fs";
import { root } from "../../scripts/image/names.ts";
import { serveExampleCluster } from "../controller/view/example-cluster.ts";
import { Chromium } from "../controller/web-ui/chromium.ts";
import { Berth, target } from "../e2e/berth.ts";
import { announcingNode } from "../e2e/move.ts";
import { attach } from "../lab/lab.ts";
import { runPods } from "./pods.ts";
import { drawTimeline, type Failover } from "./timeline.ts";

async function recordFailover(): Promise<Failover> {
  const lab = attach();
  const berth = new Berth(lab);
  const [address = ""] = await berth.addresses("hello", 2);
  const from = await berth.holder(address);
  await runPods(berth, from);
  const capture = await lab.capture("c1", "arp");
  const client = lab.connect("c1", target(address));
  await client.untilOk(200);
  await lab.pullCable(from);
  const pulledMs = Date.now();
  await client.untilOk(100);
  await client.finish();
  const frames = await capture.stop();
  const to = await announcingNode(berth, address);
  await lab.plugCable(from);
  const announcement = frames.find(
    ({ arp, timeMs }) => timeMs > pulledMs && arp?.senderIp === address && arp.targetIp === address,
  );
  if (announcement === undefined) throw new Error(`the client received no gratuitous ARP for ${address}`);
  return { address, from, to, pulledMs, announcedMs: announcement.timeMs, connections: client.results };
}

async function screenshotStatusPage(): Promise<void> {
  const browser = await Chromium.start();
  try {
    for (const scheme of ["light", "dark"] as const) {
      const page = await serveExampleCluster();
      try {
        await browser.open(page.url, { width: 1440, height: 1360, scheme });
        await browser.until(`document.querySelector("#moves li")`);
        const { data } = await browser.send("Page.captureScreenshot");
        writeFileSync(`${root}/docs/page-${scheme}.png`, Buffer.from(String(data), "base64"));
      } finally {
        page.close();
      }
    }
  } finally {
    await browser.close();
  }
}

const picture = process.argv[2];
if (picture === "page") await screenshotStatusPage();
else if (picture === "failover") writeFileSync(`${root}/docs/failover.svg`, drawTimeline(await recordFailover()));
else throw new Error(`unknown picture ${JSON.stringify(picture)}: use page or failover`);
