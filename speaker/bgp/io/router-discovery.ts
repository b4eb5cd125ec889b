/**
 * Finds the link-local addresses of unnumbered peers from their router advertisements. It answers each router with an
 * advertisement of its own, because FRR accepts a session only from a neighbour that has sent one. It sends nothing on
 * an interface whose sessions are all established.
 */
import { networkInterfaces } from "node:os";
import type { SessionReport } from "../../../lib/model/bgp/report.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import { openRouterSocket, type RouterSocket } from "../../sockets/router-solicitation.ts";
import type { LinkRouters } from "../sessions.ts";

/** As many as a BGPPeer can list. */
const ROUTERS_MAX = 8;
/** A router without a session is forgotten after this many polls without an advertisement. */
const SILENT_POLLS_MAX = 6;

interface Link {
  /** By address with zone: the number of polls since the router's last advertisement or established session. */
  readonly routers: Map<string, number>;
  state: LinkRouters["state"];
  solicitation: RouterSocket | undefined;
}

export class RouterDiscovery {
  readonly #links = new Map<string, Link>();
  readonly #log: Logger;
  readonly #onChange: () => void;

  constructor(log: Logger, onChange: () => void) {
    this.#log = log;
    this.#onChange = onChange;
  }

  /** Searches exactly these interfaces, and returns what is known about each. */
  update(interfaceNames: readonly string[]): ReadonlyMap<string, LinkRouters> {
    for (const [name, link] of this.#links) {
      if (interfaceNames.includes(name)) continue;
      link.solicitation?.close();
      this.#links.delete(name);
    }
    for (const name of interfaceNames) {
      if (this.#links.has(name)) continue;
      const link: Link = { routers: new Map(), state: "searching", solicitation: undefined };
      this.#links.set(name, link);
      if (!this.#solicit(name, link)) link.state = "unusable";
    }
    return new Map(
      this.#links
        .entries()
        .map(([name, { routers, state }]) => [name, { addresses: [...routers.keys()].sort(), state }]),
    );
  }

  /** Call it every few seconds. */
  poll(sessions: readonly SessionReport[]): void {
    for (const [name, link] of this.#links) {
      link.solicitation?.close();
      link.solicitation = undefined;
      const [state, count] = [link.state, link.routers.size];
      for (const [router, polls] of link.routers) {
        const isUp = sessions.some(({ address, isEstablished }) => address === router && isEstablished);
        if (isUp || polls < SILENT_POLLS_MAX) link.routers.set(router, isUp ? 0 : polls + 1);
        else link.routers.delete(router);
      }
      const areAllUp = link.routers.size > 0 && link.routers.values().every((polls) => polls === 0);
      if (!areAllUp) link.state = this.#solicit(name, link) ? "searched" : "unusable";
      if (link.state !== state || link.routers.size !== count) this.#onChange();
    }
  }

  /** Returns false if the interface cannot be used. A new socket each time also covers a recreated interface. */
  #solicit(name: string, link: Link): boolean {
    try {
      const own = networkInterfaces()[name]?.filter(({ address }) => address.startsWith("fe80:")) ?? [];
      if (own[0] === undefined) return false;
      // A flood of advertisements gets one reply for each router.
      const seen = new Set<string>();
      const onRouter = (address: string): void => {
        const router = `${address}%${name}`;
        const isNew = !link.routers.has(router);
        if (seen.has(address) || own.some((one) => one.address === address)) return;
        if (isNew && link.routers.size >= ROUTERS_MAX) return;
        seen.add(address);
        link.routers.set(router, 0);
        link.solicitation?.advertiseTo(address);
        if (isNew) this.#onChange();
      };
      link.solicitation = openRouterSocket(name, own[0].mac, { onAdvertisement: ({ router }) => onRouter(router) });
      link.solicitation.solicit();
      return true;
    } catch (error) {
      this.#log.warn({ interface: name, error }, "Failed to solicit routers for an unnumbered BGP peer");
      return false;
    }
  }
}
