/** Tests the status page in a browser: content, keyboard use, small and large screens, and light and dark themes. */

import { afterAll, afterEach, beforeAll, expect, test } from "@jest/globals";
import { BGP_ANNOTATION } from "../../../lib/model/bgp/report.ts";
import { LEASED_CLUSTER, leasedVip, MAC } from "../../cli/dhcp-cluster.ts";
import { HEALTHY_CLUSTER } from "../../cli/fixtures.ts";
import { node, pool, service, speaker, vip } from "../../objects.ts";
import { serveExampleCluster } from "../view/example-cluster.ts";
import { notAnnounced } from "../view/fixtures.ts";
import { Chromium } from "./chromium.ts";
import { type ServedPage, servePage, vipAfterFailover } from "./page-server.ts";

let browser: Chromium;
let shown: ServedPage;

beforeAll(async () => {
  browser = await Chromium.start();
}, 300_000);
afterEach(() => shown.close());
afterAll(() => browser.close());

const READY = "document.getElementById('main')?.hidden === false";
const text = (selector: string): string => `document.querySelector(${JSON.stringify(selector)}).innerText`;

test("shows and highlights a move without a reload", async () => {
  shown = await servePage(HEALTHY_CLUSTER);
  await browser.open(shown.url, { width: 1440 });
  await browser.until(READY);
  expect(await browser.evaluate(text("#verdict"))).toBe("✓ No problems".slice(2));
  expect(await browser.evaluate(text("#addresses tr"))).toMatch(
    /^10\.0\.0\.10\s+pool lan\s+default\/web\s+80\/TCP\s+Announced\s+n1\s+eth0, since /,
  );
  expect(await browser.evaluate(text("#pools"))).toContain("1 of 2 IPv4");
  expect(await browser.evaluate(text("#side"))).not.toContain("BGP");
  shown.change("virtualips", vipAfterFailover());
  await browser.until("document.querySelector('#addresses mark')");
  expect(await browser.evaluate(text("#addresses .node"))).toMatch(/^n2 moved\n/);
  expect(await browser.evaluate(text("#moves"))).toContain(
    "The previous node stopped replying\nn1 → n2 (holder-unreachable)",
  );
});

test("does not claim that there are no problems while it is disconnected", async () => {
  shown = await servePage(HEALTHY_CLUSTER);
  await browser.open(shown.url, { width: 1440 });
  await browser.until("document.querySelector('#verdict.good')");
  shown.close();
  await browser.until("!document.querySelector('#verdict.good')");
  expect(await browser.evaluate(text("#verdict"))).toBe("Reconnecting…");
});

test.each([360, 1440])("lists the BGP sessions, and says why one is down, in %i px", async (width) => {
  const address = "2001:db8:1111:2222:3333:4444:5555:6666";
  const reporting = (name: string, state: object) => {
    const report = { instance: `${name}/1`, rank: 0, sessions: [{ peer: "top-of-rack", address, ...state }] };
    return speaker(name, 0, { [BGP_ANNOTATION]: JSON.stringify(report) });
  };
  const leases = [
    reporting("n1", { isEstablished: true, isBfdUp: true }),
    reporting("n2", { reason: "Refused", message: "The router refused the connection" }),
  ];
  shown = await servePage({ ...HEALTHY_CLUSTER, leases });
  await browser.open(shown.url, { width });
  await browser.until(READY);
  expect(await browser.evaluate(text("#sessions"))).toMatch(/Established, BFD up\s+n1\s.*Down \(Refused\)\s+n2/s);
  expect(await browser.evaluate(text("#problems"))).toContain("is down: The router refused the connection");
  expect(await browser.evaluate("document.documentElement.scrollWidth")).toBe(width);
  expect(await browser.evaluate(CONTRAST)).toBeGreaterThan(4.5);
});

test("renders user input as text and fetches nothing from other origins", async () => {
  const evil = "<img src=x onerror=document.title='taken'><b>";
  const condition = ["PoolExhausted", evil] as const;
  shown = await servePage({
    ...HEALTHY_CLUSTER,
    ippools: [pool(evil, ["10.0.0.10"])],
    virtualips: [vip("10.0.0.10", evil, { holder: evil })],
    services: [service(evil, { condition })],
    nodes: [node(evil)],
    leases: [speaker(evil)],
  });
  await browser.open(shown.url, { width: 1440 });
  await browser.until(READY);
  for (const part of ["#problems", "#pools", "#nodes", "#addresses"]) {
    expect(await browser.evaluate(text(part))).toContain(evil);
  }
  expect(await browser.evaluate("document.querySelectorAll('img').length")).toBe(0);
  expect(await browser.evaluate("document.title")).toBe("(1) Berth");
  const origins = "performance.getEntriesByType('resource').every(({ name }) => name.startsWith(location.origin))";
  expect(await browser.evaluate(origins)).toBe(true);
});

test("supports jumping to a section and searching for an address by keyboard", async () => {
  const names = ["web", "dns", "mail"];
  shown = await servePage({
    ...HEALTHY_CLUSTER,
    virtualips: names.map((name, index) => vip(`10.0.0.1${index}`, name)),
  });
  await browser.open(shown.url, { width: 360 });
  await browser.until(READY);
  await browser.press("Tab");
  expect(await browser.evaluate("getComputedStyle(document.activeElement).outlineStyle")).toBe("solid");
  await browser.press("Enter");
  expect(await browser.evaluate("location.hash")).toBe("#addresses-part");
  await browser.press("Tab");
  for (const letter of "dns") await browser.press(letter);
  const visible = "[...document.querySelectorAll('#addresses tr')].filter((row) => !row.hidden).length";
  expect(await browser.evaluate(visible)).toBe(1);
  // The filter also applies to addresses that arrive later.
  shown.change("virtualips", vip("10.0.0.12", "mail", { holder: "n1" }));
  await browser.until("document.querySelector('#addresses').textContent.includes('n1')");
  expect(await browser.evaluate(visible)).toBe(1);
});

test("suggests the next step when the cluster is empty", async () => {
  shown = await servePage({ ...HEALTHY_CLUSTER, ippools: [], virtualips: [], services: [] });
  await browser.open(shown.url, { width: 360 });
  await browser.until(READY);
  expect(await browser.evaluate(text("#pools-part"))).toContain("kind: IPPool");
  expect(await browser.evaluate(text("#addresses-part"))).toContain("--type=LoadBalancer");
});

const all = (selector: string): string => `[...document.querySelectorAll(${JSON.stringify(selector)})]`;
const visibleTexts = (selector: string): string =>
  `${all(selector)}.filter((part) => part.checkVisibility()).map((part) => part.innerText.replace(/\\s+/g, " ").trim())`;
const top = (selector: string): string => `document.querySelector("${selector}").getBoundingClientRect().top`;
/** The cards and lists whose content is larger than they are. */
const CLIPPED = `${all("section, section :is(ul, ol)")}
  .filter((part) => part.scrollHeight > part.clientHeight + 1 || part.scrollWidth > part.clientWidth + 1)
  .map((part) => part.id)`;

async function openExample(width: number, scheme: "light" | "dark" = "light"): Promise<void> {
  shown = await serveExampleCluster();
  await browser.open(shown.url, { width, height: 844, scheme });
  await browser.until(READY);
}

test.each([
  [390, "light"],
  [390, "dark"],
  [1440, "light"],
  [1440, "dark"],
] as const)("shows modes, pending Services and reasons, with addresses first, in %i px, %s", async (width, scheme) => {
  await openExample(width, scheme);
  expect(await browser.evaluate(visibleTexts(".mode"))).toEqual(["Layer 2", "BGP", "Layer 2", "BGP", "Layer 2 + BGP"]);
  expect((await browser.evaluate<string[]>(visibleTexts("tbody tr"))).slice(0, 3)).toEqual([
    expect.stringMatching(/^Pending mail\/webmail.* PoolExhausted$/),
    expect.stringMatching(/^192\.168\.1\.203 .*media\/jellyfin.* NoEndpoint$/),
    expect.stringMatching(/^203\.0\.113\.8 .*shop\/storefront.* NoSession$/),
  ]);
  expect(await browser.evaluate(top("#addresses tr"))).toBeLessThan(700);
  const [addresses, pools] = await browser.evaluate<number[]>(`[${top("#addresses-part")}, ${top("#pools-part")}]`);
  expect(addresses).toBeLessThanOrEqual(pools ?? 0);
  expect(await browser.evaluate(CLIPPED)).toEqual([]);
  expect(await browser.evaluate("document.documentElement.scrollWidth")).toBe(width);
  expect(await browser.evaluate(CONTRAST)).toBeGreaterThan(4.5);
});

test("wraps no Service or pool name in 1440 px", async () => {
  await openExample(1440);
  const wrapped = `${all(".service div, th small, #pools b")}.filter((part) => part.offsetHeight > 30).map((part) => part.innerText)`;
  expect(await browser.evaluate(wrapped)).toEqual([]);
});

test.each([390, 840, 1200, 1440])("keeps a full-length IPv6 address inside its card in %i px", async (width) => {
  const conditions = [notAnnounced("InterfaceNotFound", "no interface")];
  const virtualips = [
    vip("2001:db8:1111:2222:3333:4444:5555:6666", "web", { holder: "n1" }),
    vip("10.0.0.10", "dns", { conditions }),
  ];
  shown = await servePage({ ...HEALTHY_CLUSTER, virtualips });
  await browser.open(shown.url, { width });
  await browser.until(READY);
  expect(await browser.evaluate(CLIPPED)).toEqual([]);
});

test("links each Service in a problem to its row, and shows further problems on request", async () => {
  await openExample(390);
  const links = ["shop/storefront 203.0.113.8", "shop/api 203.0.113.9", "mail/webmail"];
  expect(await browser.evaluate(visibleTexts("#problems a"))).toEqual(links);
  await browser.evaluate("document.getElementById('show-all').click()");
  expect(await browser.evaluate(visibleTexts("#problems a"))).toEqual([...links, "media/jellyfin 192.168.1.203"]);
  await browser.evaluate(`${all("#problems a")}[1].click()`);
  expect(await browser.evaluate(visibleTexts("tbody .service div"))).toEqual(["shop/api"]);
  await browser.evaluate(`${all("#problems a")}[2].click()`);
  expect(await browser.evaluate(visibleTexts("tbody .service div"))).toEqual(["mail/webmail"]);
});

test.each([390, 1440])("shows DHCP leases, and a server's message as text, in %i px", async (width) => {
  const evil = "<img src=x onerror=document.title='taken'>";
  shown = await servePage({
    ...LEASED_CLUSTER,
    virtualips: [leasedVip("10.0.0.10", "web"), leasedVip("192.168.100.111", "dns", "Refused", evil)],
  });
  await browser.open(shown.url, { width });
  await browser.until(READY);
  expect(await browser.evaluate(visibleTexts(".lease"))).toEqual(
    expect.arrayContaining([`DHCP MAC ${MAC}`, expect.stringMatching(/^lease until \d+ Jan/)]),
  );
  expect(await browser.evaluate(text("#pools"))).toMatch(/DHCP\s+2 of 16 IPv4/);
  expect(await browser.evaluate(text("#problems"))).toContain(evil);
  expect(await browser.evaluate("document.querySelectorAll('img').length")).toBe(0);
  expect(await browser.evaluate(CLIPPED)).toEqual([]);
  expect(await browser.evaluate("document.documentElement.scrollWidth")).toBe(width);
});

test("shows a warning about a pool's spec with the pool", async () => {
  shown = await servePage({
    ...HEALTHY_CLUSTER,
    ippools: [pool("lan", ["10.0.0.10"], { l2: { interfaces: ["^eth"] } })],
  });
  await browser.open(shown.url, { width: 390 });
  await browser.until(READY);
  expect(await browser.evaluate(text("#pools"))).toContain('"^eth" looks like a regular expression');
  expect(await browser.evaluate(CONTRAST)).toBeGreaterThan(4.5);
});

/** Finds the lowest text contrast on the page by WCAG 2.2 (1.4.3), and the text that has it. */
const CONTRAST = `(() => {
  const light = (rgb) => rgb.map((one) => one / 255).map((one) => (one <= 0.04045 ? one / 12.92 : ((one + 0.055) / 1.055) ** 2.4))
    .reduce((sum, one, at) => sum + one * [0.2126, 0.7152, 0.0722][at], 0);
  const colour = (text) => text.match(/[\\d.]+/g).map(Number);
  const behind = (part) => {
    const [red, green, blue, share = 1] = colour(getComputedStyle(part).backgroundColor);
    return share > 0 ? [red, green, blue] : behind(part.parentElement);
  };
  const texts = [...document.querySelectorAll("body *")].filter((part) => part.checkVisibility() && [...part.childNodes].some((one) => one.nodeType === 3 && one.data.trim()));
  return Math.min(...texts.map((part) => {
    const [low, high] = [light(colour(getComputedStyle(part).color).slice(0, 3)), light(behind(part))].sort((left, right) => left - right);
    return (high + 0.05) / (low + 0.05);
  }));
})()`;

test.each([
  [360, "light"],
  [360, "dark"],
  [1440, "light"],
  [1440, "dark"],
] as const)("fits 500 addresses, 30 pools and long names readably in %i px, %s", async (width, scheme) => {
  const long = "a-name-as-long-as-kubernetes-allows-it-to-be-which-is-63-letters";
  shown = await servePage({
    ...HEALTHY_CLUSTER,
    ippools: Array.from({ length: 30 }, (_, index) =>
      pool(`${long}-${index}`, [`10.${index}.0.0/24`, `fd00:${index}::/64`]),
    ),
    virtualips: Array.from({ length: 500 }, (_, index) =>
      vip(
        `10.${index % 30}.0.${1 + Math.floor(index / 30)}`,
        index % 9 === 0 ? long : "web",
        index % 7 === 0 ? {} : { holder: index % 5 === 0 ? long : "n1" },
      ),
    ),
    nodes: [node("n1"), node(long)],
    services: [service("web", { condition: ["PoolExhausted", long] })],
  });
  shown.change("virtualips", vip("10.1.0.1", long, { holder: "n2", epoch: 2 }));
  await browser.open(shown.url, { width, scheme });
  await browser.until(READY);
  expect(await browser.evaluate("document.querySelectorAll('#addresses tr').length")).toBe(500);
  expect(await browser.evaluate(CLIPPED)).toEqual([]);
  expect(await browser.evaluate("document.documentElement.scrollWidth")).toBe(width);
  expect(await browser.evaluate(CONTRAST)).toBeGreaterThan(4.5);
});
