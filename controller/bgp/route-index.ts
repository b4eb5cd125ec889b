/** Which nodes announce which addresses, and which addresses have changed. Mutated in place. */
import type { Ip } from "../../lib/address/ip.ts";
import { type AddressSet, addBits, bitOf, blockOf } from "../../lib/model/bgp/address-set.ts";

export class RouteIndex {
  /** Each node's bitmap, by block. Bounded by the reports. */
  readonly #blocks = new Map<bigint, Map<string, bigint>>();
  #changed = new Map<bigint, bigint>();

  /** `before` must include the `after` of the previous call for this node. */
  replace(node: string, before: AddressSet | undefined, after: AddressSet | undefined): void {
    for (const block of new Set([...(before?.keys() ?? []), ...(after?.keys() ?? [])])) {
      const bits = after?.get(block) ?? 0n;
      const nodes = this.#blocks.getOrInsertComputed(block, () => new Map());
      addBits(this.#changed, block, bits ^ (nodes.get(node) ?? 0n));
      if (bits === 0n) nodes.delete(node);
      else nodes.set(node, bits);
      if (nodes.size === 0) this.#blocks.delete(block);
    }
  }

  /** Lazy, so that a caller that needs only a few nodes does not visit them all. */
  *nodesOf(ip: Ip): Generator<string> {
    const bit = bitOf(ip);
    for (const [node, bits] of this.#blocks.get(blockOf(ip)) ?? []) if ((bits & bit) !== 0n) yield node;
  }

  /** The addresses whose nodes have changed since the previous call. */
  takeChanged(): AddressSet {
    const changed = this.#changed;
    this.#changed = new Map();
    return changed;
  }
}
