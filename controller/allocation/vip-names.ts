/**
 * Parses the names of VirtualIPs, Berth's custom resources for allocated addresses. Each is named after its address,
 * with dashes instead of colons for IPv6.
 */
import { type Family, type Ip, parseIp } from "../../lib/address/ip.ts";

const EXPANDED_IPV6_NAME = /^([0-9a-f]{4}-){7}[0-9a-f]{4}$/;

export function familyOfVipName(name: string): Family {
  return name.includes(".") ? 4 : 6;
}

export function ipOfVipName(name: string): Ip | undefined {
  if (EXPANDED_IPV6_NAME.test(name)) return { family: 6, value: BigInt(`0x${name.replaceAll("-", "")}`) };
  const ip = parseIp(familyOfVipName(name) === 4 ? name : name.replaceAll("-", ":"));
  return ip.ok ? ip.value : undefined;
}
