import type { Ip } from "../../../lib/address/ip.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { LeaseNeed } from "../allocation/dhcp-leases.ts";
import type { InheritedPoolSettings } from "../rules/pool-source.ts";
import type { Problem } from "./problems.ts";

/** An address of a Service, and what must happen to its VirtualIP. */
export type CurrentAddress = {
  /** Set if the address is leased in a pool that has `spec.dhcp`. */
  readonly mac?: string;
} & (
  | { readonly type: "keep"; readonly ip: Ip; readonly vip: VirtualIP }
  /**
   * The VirtualIP must be created. `inUseBefore` is set if the address is not new but already in the Service's status,
   * so that clients may be using it. `predecessor` is the VirtualIP that it replaces after a change of IPv6 prefix or
   * of a DHCP lease.
   */
  | {
      readonly type: "create";
      readonly ip: Ip;
      readonly pool: InheritedPoolSettings;
      readonly inUseBefore?: true;
      readonly predecessor?: VirtualIP | undefined;
    }
  /**
   * The VirtualIP exists, and the Service must be added to it: it shares the address, or was removed from the
   * VirtualIP.
   */
  | { readonly type: "join"; readonly ip: Ip; readonly vip: VirtualIP }
  /**
   * The VirtualIP is being deleted by hand. The status keeps the address, and the VirtualIP is recreated once it is
   * gone.
   */
  | { readonly type: "await"; readonly ip: Ip; readonly vip: VirtualIP }
);

/** A new address, or why there is none. `need` is the DHCP lease that the Service asks for. */
export type AllocationResult = (CurrentAddress | { readonly problem: Problem }) & { readonly need?: LeaseNeed };

/** The pool that the address was, or is being, assigned from. */
export function poolNameOf(address: CurrentAddress): string {
  return address.type === "create" ? address.pool.name : address.vip.pool;
}
