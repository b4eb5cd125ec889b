import { expect, test } from "@jest/globals";
import { type Logger, silentLogger } from "../../../../lib/runtime/log.ts";
import { renderMetrics } from "../../../../lib/runtime/metrics.ts";
import { WirelessWarning } from "../../../../speaker/layer2/io/wireless-warning.ts";

const gaugeLine = async () =>
  (await renderMetrics()).split("\n").find((line) => line.startsWith("berth_speaker_wireless_interfaces "));

test("warns once about each wireless interface while it exists, and counts them", async () => {
  const named: unknown[] = [];
  const log: Logger = { ...silentLogger, warn: ({ interface: name }) => named.push(name) };
  const warning = new WirelessWarning(log, (path) => path.startsWith("/sys/class/net/wl"));
  warning.update(["eth0"]);
  expect([named, await gaugeLine()]).toEqual([[], "berth_speaker_wireless_interfaces 0"]);
  warning.update(["eth0", "wlan0"]);
  warning.update(["eth0", "wlan0", "wlp2s0"]);
  expect([named, await gaugeLine()]).toEqual([["wlan0", "wlp2s0"], "berth_speaker_wireless_interfaces 2"]);
  warning.update(["eth0"]);
  expect(await gaugeLine()).toBe("berth_speaker_wireless_interfaces 0");
  warning.update(["wlan0"]);
  expect(named).toEqual(["wlan0", "wlp2s0", "wlan0"]);
});
