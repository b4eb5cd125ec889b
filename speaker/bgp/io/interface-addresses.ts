/** Reads the node's addresses, and keeps track of those that a session uses. */
import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { formatIp, type Ip, parseIp } from "../../../lib/address/ip.ts";
import { defaultRouteInterfaces } from "../../host/gateways.ts";
import { readRouteTable } from "../../host/proc-files.ts";
import { kernelSourceAddress } from "../../sockets/udp.ts";
import type { SessionConfig } from "../engine.ts";
import {
  type InterfaceAddress,
  isLoopback,
  type LocalAddresses,
  type NodeAddresses,
  selectLocalAddresses,
  selectSources,
} from "../protocol/local-addresses.ts";

/** IFA_F_TEMPORARY, IFA_F_DADFAILED, IFA_F_DEPRECATED and IFA_F_TENTATIVE. */
const UNSTABLE_FLAGS = 0x01 | 0x08 | 0x20 | 0x40;
const IFA_F_PERMANENT = 0x80;
/**
 * Then every second attempt uses the alternative source. After a restart, that is later than GoBGP's pause, and within
 * the default restart time.
 */
const REJECTIONS_BEFORE_ALTERNATIVE = 10;

export interface SessionAddressOptions {
  /** The node's name, from which a node without an IPv4 address derives its router ID. */
  readonly node: string;
  /** The Node's current addresses of type InternalIP. */
  readonly internalIps?: () => readonly string[];
}

interface SourceAddress {
  /** Undefined leaves the choice to the kernel. */
  readonly bindTo: string | undefined;
  /** The address that the router will see; "" if that is unknown. */
  readonly expected: string;
  /** The first choice, which stays the same while attempts alternate. */
  readonly preferred: string;
}

export class SessionAddresses {
  readonly #options: SessionAddressOptions;
  readonly #onReadError: (error: unknown) => void;
  #addresses: readonly InterfaceAddress[] = [];
  #selected: readonly Ip[] = [];
  #inUse: readonly Ip[] = [];
  /** The connections that have opened since the session was last established. */
  #rejections = 0;

  /** @param onReadError Called if the node's addresses cannot be read. The previous ones then apply. */
  constructor(options: SessionAddressOptions, onReadError: (error: unknown) => void) {
    this.#options = options;
    this.#onReadError = onReadError;
  }

  /** For a new connection. Undefined if the source interface has no suitable address. */
  selectSource(config: SessionConfig): SourceAddress | undefined {
    const hasInterface = config.sourceInterface !== undefined;
    const kernelSource = hasInterface ? "" : (kernelSourceAddress(config.address, config.port) ?? "");
    const [best, alternative] = selectSources(config, kernelSource, this.#read(config)).map(formatIp);
    if (best === undefined)
      return hasInterface ? undefined : { bindTo: undefined, expected: kernelSource, preferred: kernelSource };
    const triesAlternative = this.#rejections >= REJECTIONS_BEFORE_ALTERNATIVE && this.#rejections % 2 === 0;
    const source = (triesAlternative ? alternative : undefined) ?? best;
    return { bindTo: source === kernelSource ? undefined : source, expected: source, preferred: best };
  }

  /** For an open connection. Undefined if its address is no longer on the source interface. */
  selectLocal(config: SessionConfig, socketAddress: string): LocalAddresses | undefined {
    const node = this.#read(config);
    const isSource = ({ interfaceName, ip }: InterfaceAddress) =>
      interfaceName === config.sourceInterface && formatIp(ip) === socketAddress;
    if (config.sourceInterface !== undefined && !node.addresses.some(isSource)) return undefined;
    this.#rejections++;
    const local = selectLocalAddresses(config, socketAddress, node);
    this.#selected = Object.values(local.nextHops).flat();
    return local;
  }

  /** Call it while the session is established, so that later selections keep the addresses that the router accepted. */
  keepSelection(): void {
    this.#inUse = this.#selected;
    this.#rejections = 0;
  }

  #read({ address }: SessionConfig): NodeAddresses {
    try {
      this.#addresses = readInterfaceAddresses();
    } catch (error) {
      this.#onReadError(error);
    }
    return {
      node: this.#options.node,
      addresses: this.#addresses,
      internalIps: (this.#options.internalIps?.() ?? []).map(parseIp).flatMap((ip) => (ip.ok ? [ip.value] : [])),
      inUse: this.#inUse,
      defaultInterfaces: isLoopback(address) ? defaultRouteInterfaces(readRouteTable()) : [],
    };
  }
}

/** In the kernel's order, which puts an interface's primary IPv4 address first. Throws if a system call fails. */
function readInterfaceAddresses(): readonly InterfaceAddress[] {
  const addresses = Object.entries(networkInterfaces()).flatMap(([label, entries = []]) => {
    // An IPv4 address can have a label such as "lo:1".
    const [interfaceName = ""] = label.split(":");
    return entries.flatMap(({ address, cidr }) => {
      const ip = parseIp(address);
      return ip.ok ? [{ interfaceName, ip: ip.value, prefixLength: Number(cidr?.split("/")[1] ?? 0) }] : [];
    });
  });
  // The file does not exist on a node without IPv6.
  const lines = addresses.some(({ ip }) => ip.family === 6)
    ? readFileSync("/proc/net/if_inet6", "utf8").trim().split("\n")
    : [];
  const flagsByAddress = new Map(
    lines
      .map((line) => line.split(/\s+/))
      .map(([hex, , , , flags = "0"]) => [BigInt(`0x0${hex}`), Number.parseInt(flags, 16)]),
  );
  return addresses.map((address) => {
    const flags = (address.ip.family === 6 ? flagsByAddress.get(address.ip.value) : undefined) ?? IFA_F_PERMANENT;
    return { ...address, isStable: (flags & UNSTABLE_FLAGS) === 0, isLeased: (flags & IFA_F_PERMANENT) === 0 };
  });
}
