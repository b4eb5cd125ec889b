/** The set-up of the DHCP tests. Each test has its own servers and pool, and a capture of all DHCP messages. */
import { afterEach, beforeAll, beforeEach, expect, jest } from "@jest/globals";
import { dhcpPrograms } from "../lab/addons/dhcp-server.ts";
import { HomeNetwork } from "../lab/addons/home-network.ts";
import type { DecodedFrame } from "../lab/network/frames.ts";
import type { Capture } from "../lab/network/spawned.ts";
import { DHCP_FRAMES, DhcpPool, messageTypes, RENEWAL } from "./dhcp-pool.ts";
import { useTenant } from "./fixture.ts";

export function useDhcp(ns: string) {
  jest.setTimeout(240_000);
  const { lab, berth, tenant } = useTenant(ns);
  const network = new HomeNetwork(lab);
  const pool = new DhcpPool(tenant, "dhcp");
  let capture: Capture;

  beforeAll(() => Promise.all([dhcpPrograms(), tenant.deploy("web", ["n2"])]), 600_000);

  beforeEach(async () => {
    capture = await lab.capture("switch", DHCP_FRAMES);
  });

  afterEach(async () => {
    await lab.heal();
    await pool.remove().finally(() => network.reset().finally(() => capture.stop()));
  });

  /** Waits for a DHCP message of this type, from this Ethernet source if one is given. */
  function untilSent(type: NonNullable<DecodedFrame["dhcp"]>["type"], source?: string): Promise<DecodedFrame> {
    const find = () => capture.decoded.find((one) => one.dhcp?.type === type && one.source === (source ?? one.source));
    return lab.waitFor(`a DHCP ${type}`, find, RENEWAL);
  }

  /** Through `change`, no VirtualIP may be replaced, and no lease may be released or declined. */
  async function expectAddressesKept(change: () => Promise<unknown>): Promise<void> {
    const allocations = async () => (await berth.vips()).map(({ metadata, spec }) => ({ uid: metadata.uid, spec }));
    const [before, from] = [await allocations(), capture.frames.length];
    await change();
    expect(await allocations()).toEqual(before);
    const types = messageTypes(capture.decoded.slice(from));
    expect(types).not.toContain("RELEASE");
    expect(types).not.toContain("DECLINE");
    await berth.expectReachable(...before.map(({ spec }) => spec.address));
  }

  return { lab, berth, tenant, network, pool, frames: () => capture.decoded, untilSent, expectAddressesKept };
}
