/** Checks that no Service's address changes without a reason during a random run. */
import { expect } from "@jest/globals";
import type { Service } from "../../../lib/model/service.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { berthConditionOf, isOurs, ownIngress, type RandomRun, RECENT_STEPS, vips } from "./cluster.ts";

export class AddressChangeChecker {
  readonly #run: RandomRun;
  /** The addresses that each Service (by uid) last published, by family. */
  readonly #published = new Map<string, Map<number, string>>();
  /** The number of address changes, by `uid family`. */
  readonly #count = new Map<string, number>();
  /**
   * By `uid address`: the last step at which a foreign host may still move the Service off the address. Bounded by the
   * length of the run.
   */
  readonly #mayLeaveUntilStep = new Map<string, number>();

  constructor(run: RandomRun) {
    this.#run = run;
  }

  /** Call when etcd is restored, since a request that was already fulfilled may be fulfilled again. */
  forget(): void {
    this.#published.clear();
    this.#count.clear();
    for (const vip of vips(this.#run)) this.noteConflict(vip);
  }

  /**
   * Records a conflict. A foreign host moves the Services off an address that was never announced. After the
   * announcement, only a reconcile with a stale cache may still do so.
   */
  noteConflict(vip: VirtualIP): void {
    const isUsed = vip.conditions.some(({ type, status }) => type === "Conflict" && status === "True");
    const isNew = vip.holder === undefined && vip.inUseBefore !== true;
    for (const { uid } of vip.services) {
      const key = `${uid} ${vip.address}`;
      if (isUsed && isNew) this.#mayLeaveUntilStep.set(key, Number.POSITIVE_INFINITY);
      else if (this.#mayLeaveUntilStep.get(key) === Number.POSITIVE_INFINITY)
        this.#mayLeaveUntilStep.set(key, this.#run.steps + RECENT_STEPS);
    }
  }

  /**
   * While a Service stays a LoadBalancer with the same families, only a request or a foreign host may change its
   * address.
   */
  check(service: Service): void {
    const { uid, name } = service.meta;
    const before = this.#published.get(uid) ?? new Map<number, string>();
    this.#published.set(uid, before);
    if (!isOurs(service) || service.meta.deletionTimestamp !== undefined) before.clear();
    for (const family of before.keys())
      if (!service.ipFamilies.includes(`IPv${family === 6 ? 6 : 4}`)) before.delete(family);
    // RequireDualStack releases its addresses when it cannot have both.
    if (service.ipFamilyPolicy === "RequireDualStack" && berthConditionOf(service)?.status === "False") before.clear();
    for (const ip of ownIngress(service)) {
      const family = ip.includes(":") ? 6 : 4;
      const key = `${uid} ${family}`;
      const last = before.get(family);
      const mayLeave = (this.#mayLeaveUntilStep.get(`${uid} ${last}`) ?? Number.NEGATIVE_INFINITY) >= this.#run.steps;
      if (last !== undefined && last !== ip && !mayLeave) this.#count.set(key, (this.#count.get(key) ?? 0) + 1);
      before.set(family, ip);
      const excess = Math.max(0, (this.#count.get(key) ?? 0) - (this.#run.requestedChanges.get(key) ?? 0));
      if (excess > 0) expect({ service: name, last, ip, excess }).toEqual({ service: name, last, ip, excess: 0 });
    }
  }
}
