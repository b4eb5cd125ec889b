/**
 * Checks that a speaker stops announcing within one step, and its worker a moment later, after it receives a record
 * that names another node with a higher epoch. Every input counts as received, whatever the speaker did with it.
 */
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { AddressState } from "../../../speaker/layer2/election/state.ts";
import type { SpeakerInput, SpeakerState } from "../../../speaker/layer2/node/state.ts";
import type { SimProcess } from "../world/process.ts";
import type { Time } from "../world/timeline.ts";

/** The time for the message to reach the worker. */
const WORKER_MS = 2;

/** Called after a step, with the step's inputs and the state before it. */
export function checkWithdrawal(
  process: SimProcess,
  inputs: readonly SpeakerInput[],
  before: SpeakerState,
  time: Time,
  reportViolation: (message: string) => void,
): void {
  for (const vip of inputs.map((input) => recordFromInput(input, before))) {
    if (vip?.holder === undefined || vip.holder.node === process.node) continue;
    const { node, epoch } = vip.holder;
    const { announcing, record } = before.addresses.get(vip.meta.name) ?? {};
    if (announcing === undefined || epoch <= (record?.epoch ?? 0)) continue;
    const isStillAnnouncing = (): boolean => announcesDespite(vip, process.state.addresses.get(vip.meta.name));
    const violation = `withdrawal: ${process.node} announces ${vip.address} after seeing holder ${node} at epoch ${epoch}`;
    if (isStillAnnouncing()) reportViolation(violation);
    // The previous holder in a hand-over keeps announcing and stops later.
    else if (process.state.addresses.get(vip.meta.name)?.announcing === undefined)
      time.afterQuiet(WORKER_MS, () => {
        const after = process.state.addresses.get(vip.meta.name);
        if (after?.announcing === undefined && process.worker.isAnnouncing(vip.address))
          reportViolation(`${violation}: its worker still replies`);
      });
  }
}

/**
 * The record that an input carries, from any source. The result of a read that was superseded or is no longer awaited
 * does not count.
 */
function recordFromInput(input: SpeakerInput, { addresses }: SpeakerState): VirtualIP | undefined {
  if (input.type === "virtual-ip") return input.vip;
  if (input.type === "written" && input.result.kind === "ok") return input.result.vip;
  const isAwaited = input.type === "read" && addresses.get(input.name)?.pendingRead?.id === input.id;
  return isAwaited && input.result.kind === "found" ? input.result.vip : undefined;
}

function announcesDespite({ meta, holder }: VirtualIP, state: AddressState | undefined): boolean {
  if (holder === undefined || state?.announcing === undefined) return false;
  const { record, handOver, unrecorded } = state;
  // The speaker already knows a later record, or a recreated VirtualIP.
  if (state.uid !== meta.uid || (record?.epoch ?? 0) > holder.epoch) return false;
  // The previous holder announces until it sees the new holder announce, for at most a second.
  if (handOver?.epoch === holder.epoch && handOver.to === holder.node) return false;
  // The speaker may have taken over from exactly this record, because its holder failed or is shutting down.
  return unrecorded?.epoch !== holder.epoch;
}
