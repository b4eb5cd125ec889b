/**
 * Moves this speaker into and out of the layer 2 group (see lib/model/layer2-group.ts). It stands between the watches
 * and the layer 2 main loop, which gets the VirtualIPs only while the watches cover the whole group. With less, the
 * election would take every holder for dead.
 *
 * The controller says whether the speaker may leave. The speaker stays or joins anyway while a VirtualIP needs it, so
 * that an edit of a Node's labels takes effect without the controller.
 *
 * A speaker narrows its watches 5 to 10 s after the controller's annotation, and then sets the label. To rejoin, it
 * lists the Nodes and Leases first. A new speaker lists all Nodes once, and stays in the group for about ten seconds.
 *
 * Limit: until an unselected speaker notices that its kernel replies for an address, within 5 s, its node looks like a
 * foreign host.
 */
import { parseIp } from "../../../lib/address/ip.ts";
import { usesLayer2 } from "../../../lib/model/bgp/rules.ts";
import { mayLeaveLayer2 } from "../../../lib/model/layer2-group.ts";
import type { Labels } from "../../../lib/model/meta.ts";
import { matchesSelector } from "../../../lib/model/selector.ts";
import type { SpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { drainingHolders, type VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { WatchScope } from "../../node-watches.ts";
import type { WatchEvent } from "../../watches.ts";
import { isAnsweredByKernel, type KernelNetworkState } from "../candidates/kernel-replies.ts";
import { findProxyArpInterface } from "../candidates/proxy-arp.ts";

interface Layer2MembershipOptions {
  readonly node: string;
  readonly clock: Clock;
  readonly log: Logger;
  /** Passes an event to the layer 2 main loop. */
  readonly post: (event: WatchEvent) => void;
  readonly readKernel: () => KernelNetworkState;
  /** Changes the scope of the watches, which then call `onScope`. */
  readonly setScope: (scope: WatchScope) => void;
  /** Sets the label of this node's Lease. */
  readonly publish: (isInLayer2: boolean) => void;
}

export class Layer2Membership {
  readonly #options: Layer2MembershipOptions;
  /** The VirtualIPs that the election handles, by name. */
  readonly #vips = new Map<string, VirtualIP>();
  #state: "starting" | "outside" | "joining" | "member" = "starting";
  #labels: Labels = {};
  #mayLeave = false;
  /** The speaker was not needed at the last poll. */
  #isIdle = false;

  constructor(options: Layer2MembershipOptions) {
    this.#options = options;
  }

  onWatchEvent(event: WatchEvent): void {
    if (event.type === "virtual-ip") this.#onVip(event.name, event.vip);
    else if (event.type === "synced") this.#start();
    else this.#options.post(event);
    if (event.type !== "node" || event.name !== this.#options.node) return;
    this.#labels = event.node?.labels ?? {};
    if (this.#state === "outside" && this.#isNeeded()) this.#join();
  }

  onOwnLease(lease: SpeakerLease): void {
    this.#mayLeave = mayLeaveLayer2(lease);
    if (this.#state === "outside" && !this.#mayLeave) this.#join();
  }

  /** Call it once the watches have the requested scope. Only then may the other speakers see a change. */
  onScope(scope: WatchScope): void {
    const { post, publish, log } = this.#options;
    publish(scope === "group");
    if (scope === "own") return;
    this.#state = "member";
    this.#isIdle = false;
    log.info({}, "Joined the layer 2 group");
    for (const [name, vip] of this.#vips) post({ type: "virtual-ip", name, vip });
    post({ type: "synced" });
  }

  /**
   * Call it every few seconds. The speaker leaves at the second poll that finds it unneeded, so that its last hand-over
   * has ended.
   */
  poll(): void {
    const wasIdle = this.#isIdle;
    this.#isIdle = !this.#isNeeded();
    if (this.#state === "outside" && !this.#isIdle) this.#join();
    if (this.#state !== "member" || !wasIdle || !this.#isIdle) return;
    this.#state = "outside";
    this.#options.log.info({}, "Left the layer 2 group, because no layer 2 pool selects this node");
    for (const name of this.#vips.keys()) this.#options.post({ type: "virtual-ip", name, vip: undefined });
    this.#options.setScope("own");
  }

  #start(): void {
    if (this.#isNeeded()) {
      this.#join();
      return;
    }
    this.#state = "outside";
    this.#options.log.info({}, "Staying outside the layer 2 group, because no layer 2 pool selects this node");
    this.#options.publish(false);
    this.#options.post({ type: "synced" });
  }

  #join(): void {
    this.#state = "joining";
    this.#options.setScope("group");
  }

  /** A BGP-only address is hidden from the election, once the holder that it may still have has released it. */
  #onVip(name: string, object: VirtualIP | undefined): void {
    const vip = object !== undefined && (usesLayer2(object) || object.holder?.node) ? object : undefined;
    if (vip === undefined && !this.#vips.delete(name)) return;
    if (vip !== undefined) this.#vips.set(name, vip);
    if (this.#state === "member") this.#options.post({ type: "virtual-ip", name, vip });
    else if (this.#state === "outside" && vip !== undefined && this.#isNeededFor(vip)) this.#join();
  }

  #isNeeded(): boolean {
    return !this.#mayLeave || this.#vips.values().some((vip) => this.#isNeededFor(vip));
  }

  /**
   * If this node's kernel replies for the address, the holder needs this node's Lease to report that. If this node is a
   * previous holder, the others need its Lease to forward its connections.
   */
  #isNeededFor(vip: VirtualIP): boolean {
    const { node, readKernel, clock } = this.#options;
    const kernel = readKernel();
    return (
      vip.holder?.node === node ||
      drainingHolders(vip.holder, () => clock.wallMs()).some((previous) => previous.node === node) ||
      matchesSelector(vip.l2.nodeSelector, this.#labels) ||
      isAnsweredByKernel(vip, kernel) ||
      isAnsweredByProxyArp(vip, kernel)
    );
  }
}

function isAnsweredByProxyArp(vip: VirtualIP, { interfaces }: KernelNetworkState): boolean {
  if (interfaces.every(({ proxyArp }) => proxyArp === undefined)) return false;
  const ip = parseIp(vip.address);
  return ip.ok && findProxyArpInterface(interfaces, vip.l2.interfaces, ip.value) !== undefined;
}
