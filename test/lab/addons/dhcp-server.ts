/**
 * Debian's dnsmasq, Kea and BusyBox udhcpd as DHCP servers on the lab's segment. They keep their defaults, so dnsmasq
 * pings an address for 3 s before it offers it, and udhcpd sends an ARP request and waits for 2 s. Each treats a
 * request for an unknown lease differently: dnsmasq, which is authoritative as on most routers, grants it, Kea ignores
 * it, and udhcpd sends a NAK.
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { runOrThrow } from "../host/run.ts";
import { batch } from "../network/network.ts";
import type { Spawned } from "../network/spawned.ts";
import { unpackedPackages } from "../toolchain/packages.ts";
import type { RouterHost } from "./router-host.ts";
import type { Installation } from "./routers/installation.ts";

export const DHCP_SERVER_KINDS = ["dnsmasq", "kea", "udhcpd"] as const;
export type DhcpServerKind = (typeof DHCP_SERVER_KINDS)[number];

export interface DhcpSettings {
  readonly range: readonly [first: string, last: string];
  /** dnsmasq raises it to at least 120. */
  readonly leaseSeconds: number;
  /** Addresses by MAC. */
  readonly reservations: Readonly<Record<string, string>>;
  /** The default is eth0. */
  readonly interface?: string;
  /** Further lines of dnsmasq's configuration. */
  readonly dnsmasqLines?: readonly string[];
}

export const DHCP_DEFAULTS: DhcpSettings = {
  range: ["10.99.0.150", "10.99.0.179"],
  leaseSeconds: 120,
  reservations: {},
};

/** A lease in the server's own database. */
export interface ServerLease {
  readonly mac: string;
  readonly address: string;
  /** udhcpd keeps only 19 characters. */
  readonly hostname: string;
  /** In milliseconds since the Unix epoch, with a resolution of one second. */
  readonly endMs: number;
}

interface Driver {
  /** Writes the configuration file, and returns the daemon's command line. */
  configure(installation: Installation, settings: DhcpSettings): string[];
  /** Also returns leases that have ended. */
  leases(host: RouterHost): Promise<ServerLease[]>;
}

const LEASE_FILE = "leases";
const DOMAIN = "lan";

export function dhcpPrograms(): Promise<string> {
  return unpackedPackages("dhcp-servers", ["dnsmasq-base", "kea-dhcp4-server", "busybox"]);
}

function leaseFileLines({ installation }: RouterHost): string[] {
  return readFileSync(installation.path(LEASE_FILE), "utf8").split("\n").filter(Boolean);
}

const dnsmasq: Driver = {
  configure(installation, { range, leaseSeconds, reservations, interface: name = "eth0", dnsmasqLines = [] }) {
    const lines = [
      `interface=${name}`,
      ...["no-resolv", "no-hosts", `domain=${DOMAIN}`, `local=/${DOMAIN}/`, "dhcp-authoritative"],
      `dhcp-leasefile=${installation.path(LEASE_FILE)}`,
      `dhcp-range=${range.join(",")},${leaseSeconds}`,
      ...Object.entries(reservations).map(([mac, address]) => `dhcp-host=${mac},${address}`),
      ...dnsmasqLines,
    ];
    const file = installation.write("dnsmasq.conf", `${lines.join("\n")}\n`);
    return installation.program("usr/sbin/dnsmasq", "--no-daemon", `--conf-file=${file}`);
  },
  async leases(host) {
    return leaseFileLines(host).map((line) => {
      const [end, mac = "", address = "", hostname = ""] = line.split(" ");
      return { mac, address, hostname, endMs: Number(end) * 1000 };
    });
  },
};

const kea: Driver = {
  configure(installation, { range, leaseSeconds, reservations, interface: name = "eth0" }) {
    const subnet = {
      id: 1,
      subnet: "10.99.0.0/24",
      pools: [{ pool: range.join("-") }],
      reservations: Object.entries(reservations).map(([mac, address]) => ({
        "hw-address": mac,
        "ip-address": address,
      })),
    };
    const Dhcp4 = {
      "interfaces-config": { interfaces: [name] },
      "valid-lifetime": leaseSeconds,
      "lease-database": { type: "memfile", name: installation.path(LEASE_FILE), "lfc-interval": 0 },
      subnet4: [subnet],
    };
    const file = installation.write("kea.json", JSON.stringify({ Dhcp4 }));
    const directories = ["PIDFILE", "LOCKFILE", "DHCP_DATA"].map((name) => `KEA_${name}_DIR=${installation.directory}`);
    return ["env", ...directories, ...installation.program("usr/sbin/kea-dhcp4", "-c", file)];
  },
  /** The file is a journal in CSV format, in which the last row of an address counts. */
  async leases(host) {
    const rows = leaseFileLines(host).map((line) => line.split(","));
    const latest = new Map(rows.slice(1).map((row) => [row[0], row]));
    return [...latest.values()].map(([address = "", mac = "", , , end, , , , hostname = ""]) => ({
      mac,
      address,
      hostname,
      endMs: Number(end) * 1000,
    }));
  },
};

const udhcpd: Driver = {
  configure(installation, { range, leaseSeconds, reservations, interface: name = "eth0" }) {
    const lines = [
      ...[`interface ${name}`, `start ${range[0]}`, `end ${range[1]}`, "option subnet 255.255.255.0"],
      `option lease ${leaseSeconds}`,
      `lease_file ${installation.path(LEASE_FILE)}`,
      `pidfile ${installation.path("pid")}`,
      ...Object.entries(reservations).map(([mac, address]) => `static_lease ${mac} ${address}`),
    ];
    const file = installation.write("udhcpd.conf", `${lines.join("\n")}\n`);
    return installation.program("bin/busybox", "udhcpd", "-f", file);
  },
  /** udhcpd writes its file only every two hours, or on SIGUSR1. The file also lists offers, for a minute. */
  async leases(host) {
    const file = host.installation.path(LEASE_FILE);
    rmSync(file, { force: true });
    host.signalDaemon("SIGUSR1");
    await host.lab.waitUntil("udhcpd to write its leases", () => existsSync(file));
    const table = await runOrThrow(host.installation.program("bin/busybox", "dumpleases", "-a", "-d", "-f", file));
    return [...table.matchAll(/^([\da-f:]{17}) (\S+) +(\S*) +(\d+)$/gm)].map(
      ([, mac = "", address = "", hostname = "", end]) => ({ mac, address, hostname, endMs: Number(end) * 1000 }),
    );
  },
};

const DRIVERS: Readonly<Record<DhcpServerKind, Driver>> = { dnsmasq, kea, udhcpd };

/** Writes the server's configuration file, and returns its command line. */
export function configureDhcpServer(
  kind: DhcpServerKind,
  installation: Installation,
  settings: DhcpSettings,
): string[] {
  return DRIVERS[kind].configure(installation, settings);
}

export function untilStarted(daemon: Spawned): Promise<void> {
  return daemon.until("the DHCP server to start", ({ lines, stderr }) => /started/i.test([...lines, stderr].join()));
}

export class DhcpServer {
  readonly kind: DhcpServerKind;
  readonly host: RouterHost;
  /** 10.99.0.2 for the first router host, and so on. */
  readonly address: string;
  #settings = DHCP_DEFAULTS;
  #isUp = false;

  constructor(kind: DhcpServerKind, host: RouterHost) {
    this.kind = kind;
    this.host = host;
    this.address = `10.99.0.${1 + host.number}`;
  }

  /** Starts or restarts the server with these changes to its settings. It keeps its leases. */
  async start(changes: Partial<DhcpSettings> = {}): Promise<void> {
    const { host } = this;
    await this.stop();
    this.#settings = { ...this.#settings, ...changes };
    await host.bringUp();
    await batch(host.namespace, [`addr replace ${this.address}/24 brd + dev eth0`]);
    await untilStarted(host.startDaemon(configureDhcpServer(this.kind, host.installation, this.#settings)));
    this.#isUp = true;
  }

  /** Saves the leases and kills the server. Its host stays up. */
  async stop(): Promise<void> {
    if (this.#isUp) await this.leases();
    this.#isUp = false;
    await this.host.killDaemon();
  }

  async restartWithoutLeases(): Promise<void> {
    await this.stop();
    rmSync(this.host.installation.path(LEASE_FILE));
    await this.start();
  }

  /** The leases that have not ended. The server must be running. */
  async leases(): Promise<ServerLease[]> {
    const leases = await DRIVERS[this.kind].leases(this.host);
    return leases.filter(({ mac, endMs }) => mac !== "" && endMs > Date.now());
  }

  async leaseOf(mac: string): Promise<ServerLease | undefined> {
    return (await this.leases()).find((lease) => lease.mac === mac);
  }

  /** Looks a host name up in dnsmasq's DNS, from the client c1. */
  async resolve(hostname: string): Promise<string | undefined> {
    const query = ["nslookup", "-type=a", `${hostname}.${DOMAIN}`, this.address];
    const { stdout } = await this.host.lab.exec("c1", this.host.installation.program("bin/busybox", ...query));
    return /^Address: (\S+)$/m.exec(stdout)?.[1];
  }
}
