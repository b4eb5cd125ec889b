/** The keys of the controller's work queue. */

export type QueueKey =
  /** One object. A Service's name is `namespace/name`. "bgp-vip" and "dhcp-vip" are parts of a VirtualIP's status. */
  | { readonly type: "service" | "vip" | "pool" | "bgp-peer" | "bgp-vip" | "dhcp-vip"; readonly name: string }
  /** An address or quota may have become available, so retry the pending Services a few at a time. */
  | { readonly type: "retry-next-pending" }
  /** The pools or a namespace's labels changed, which can affect every pending Service. */
  | { readonly type: "retry-all-pending" }
  /** Correct the Announced condition of the addresses whose holders have died. */
  | { readonly type: "dead-holders" }
  /** The list of DHCP leases may have changed. */
  | { readonly type: "dhcp-list" }
  /** Find the objects that changed BGP reports affect. */
  | { readonly type: "bgp-scan" }
  /** Void the BGP reports in expired Leases. */
  | { readonly type: "bgp-expiry" };

/** Converts between a work queue's keys and the text by which it de-duplicates them and takes namespaces in turn. */
export class KeyCodec<Key extends { readonly type: string; readonly name?: string }> {
  format({ type, name }: Key): string {
    return name === undefined ? type : `${type}:${name}`;
  }

  /** `text` must come from this codec's `format`. */
  parse(text: string): Key {
    const colon = text.indexOf(":");
    return (colon < 0 ? { type: text } : { type: text.slice(0, colon), name: text.slice(colon + 1) }) as Key;
  }
}

export const queueKeys = new KeyCodec<QueueKey>();
