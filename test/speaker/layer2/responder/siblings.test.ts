import { describe, expect, test } from "@jest/globals";
import {
  type FrameOutput,
  type OutgoingFrame,
  writeFrame,
} from "../../../../speaker/layer2/outgoing/outgoing-frames.ts";
import { findSendingSibling, findSiblings } from "../../../../speaker/layer2/responder/siblings.ts";
import type { FromWorker } from "../../../../speaker/layer2/worker/messages.ts";
import { SameSegmentDetector } from "../../../../speaker/layer2/worker/same-segment.ts";

const eth0 = { name: "eth0", mac: "02:00:00:00:00:01" };
const eth1 = { name: "eth1", mac: "fe:00:00:00:00:02" };
const vlan = { name: "eth0.7", mac: "02:00:00:00:00:01" };

function frameFrom(mac: string, at = 0): Uint8Array {
  const bytes = new Uint8Array(at + 60);
  mac.split(":").forEach((part, index) => {
    bytes[at + 6 + index] = Number.parseInt(part, 16);
  });
  return bytes;
}

describe("siblings", () => {
  test("are the other interfaces in use, except those with the same MAC", () => {
    expect(findSiblings(eth0, [eth0, eth1, vlan]).map((one) => one.name)).toEqual(["eth1"]);
    expect(findSiblings(eth0, [eth0])).toEqual([]);
  });

  test("exclude two interfaces that share a MAC, since eth1 cannot distinguish eth0 from its VLAN", () => {
    expect(findSiblings(eth1, [eth0, eth1, vlan])).toEqual([]);
  });

  test.each([
    [eth1.mac, "eth1"],
    ["fe:01:00:00:00:02", undefined],
    ["fe:00:00:00:00:03", undefined],
    [eth0.mac, undefined],
  ])("a frame from %s: %s", (mac, name) => {
    const siblings = findSiblings(eth0, [eth0, eth1]);
    expect(findSendingSibling(siblings, frameFrom(mac, 64), 64)?.name).toBe(name);
  });
});

describe("two interfaces on one segment", () => {
  function listening() {
    const posted: FromWorker[] = [];
    const probedInterfaces: string[] = [];
    const frames: OutgoingFrame[] = [];
    const send: FrameOutput["send"] = (out) => {
      frames.push(...out);
      probedInterfaces.push(...out.map((frame) => frame.interface));
      return new Set();
    };
    return {
      posted,
      probedInterfaces,
      frames,
      news: new SameSegmentDetector({ send }, (message) => posted.push(message)),
    };
  }

  test("are reported once when each has received the other's frame, and again after a link change", () => {
    const { posted, probedInterfaces, news } = listening();
    news.onSiblingFrame("eth1", "eth0", 1_000);
    expect([posted, probedInterfaces]).toEqual([[], ["eth1"]]);
    news.onSiblingFrame("eth0", "eth1", 1_001);
    news.onSiblingFrame("eth1", "eth0", 1_002);
    expect(posted).toEqual([{ type: "same-segment", interfaces: ["eth0", "eth1"] }]);
    expect(probedInterfaces).toEqual(["eth1"]);
    news.reset();
    news.onSiblingFrame("eth0", "eth1", 1_003);
    expect(posted).toHaveLength(1);
    news.onSiblingFrame("eth1", "eth0", 1_004);
    expect(posted).toHaveLength(2);
  });

  test("are not inferred from a forged frame, which triggers at most one probe a second", () => {
    const { posted, probedInterfaces, news } = listening();
    for (let now = 0; now < 3_000; now += 10) news.onSiblingFrame("eth1", "eth0", now);
    expect(posted).toEqual([]);
    expect(probedInterfaces).toEqual(["eth1", "eth1", "eth1"]);
  });

  test("are not inferred from two frames far apart in time", () => {
    const { posted, news } = listening();
    news.onSiblingFrame("eth1", "eth0", 0);
    news.onSiblingFrame("eth0", "eth1", 1_000);
    expect(posted).toEqual([]);
  });

  test("are checked with a broadcast ARP probe for no address", () => {
    const out = new Uint8Array(64);
    const { frames, news } = listening();
    news.onSiblingFrame("eth1", "eth0", 0);
    expect(frames.map((frame) => writeFrame(frame, eth1.mac, out, 0))).toEqual([42]);
    expect([...out.subarray(0, 6)]).toEqual(Array(6).fill(0xff));
    // Sender and target address.
    expect([...out.subarray(28, 32), ...out.subarray(38, 42)]).toEqual(Array(8).fill(0));
  });
});
