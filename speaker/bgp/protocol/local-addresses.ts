/** Chooses a session's next hops and router ID from the node's addresses. */
import { checkUsable, type Family, type Ip, parseIp, sameIp } from "../../../lib/address/ip.ts";
import { hashText } from "../hash.ts";

export interface InterfaceAddress {
  readonly interfaceName: string;
  readonly ip: Ip;
  /** False for a temporary, deprecated or tentative IPv6 address. */
  readonly isStable: boolean;
}

export interface LocalAddresses {
  readonly routerId: number;
  /** See `Path.nextHop`. Empty if the session's interface has no global address of the family. */
  readonly nextHops: Readonly<Record<Family, readonly Ip[]>>;
}

/**
 * The next hop is the socket's address in its own family, and a global address of the same interface in the other.
 * @param socketAddress The local address of the TCP connection, with a zone if it is link-local.
 */
export function selectLocalAddresses(
  node: string,
  socketAddress: string,
  addresses: readonly InterfaceAddress[],
): LocalAddresses {
  const [text = "", zone] = socketAddress.split("%");
  const parsed = parseIp(text);
  const own = parsed.ok ? [parsed.value] : [];
  const name = zone ?? addresses.find(({ ip }) => own.some((one) => sameIp(one, ip)))?.interfaceName;
  const siblings = addresses
    .filter(({ interfaceName }) => interfaceName === name)
    .toSorted((left, right) => Number(right.isStable) - Number(left.isStable))
    .map(({ ip }) => ip);
  // Unlike other link-local addresses, that of an IPv4 session is a valid next hop. Tunnels often use them.
  const isIpv4LinkLocal = text.startsWith("169.254.");
  const globals = [...own, ...siblings].filter((ip, index) => checkUsable(ip).ok || (index === 0 && isIpv4LinkLocal));
  const ipv4 = globals.find(({ family }) => family === 4);
  const ipv6 = globals.find(({ family }) => family === 6);
  return {
    routerId: ipv4 === undefined ? hashToRouterId(node) : Number(ipv4.value),
    nextHops: {
      4: ipv4 === undefined ? [] : [ipv4],
      6: ipv6 === undefined ? [] : [ipv6, ...(zone === undefined ? [] : own)],
    },
  };
}

/** In 1.0.0.0 to 126.255.255.255, because older routers accept only a unicast address as an ID. */
function hashToRouterId(node: string): number {
  return 2 ** 24 + (hashText(node) % (126 * 2 ** 24));
}
