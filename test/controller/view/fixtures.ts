/** Raw API objects for the tests of `status` and the status page. */

import { BGP_ANNOTATION } from "../../../lib/model/bgp/report.ts";
import { NO_LAYER2 } from "../../../lib/model/bgp/rules.ts";
import type { Json } from "../../../lib/model/decode.ts";
import { l2RulesJson } from "../../../lib/model/selector.ts";
import { speaker, vip, withSpec } from "../../objects.ts";

export function notAnnounced(reason: string, message: string): object {
  return { type: "Announced", status: "False", reason, message };
}

/** A VirtualIP that uses only BGP. */
export function bgpVip(address: string, service: string, bgp: Json = {}, conditions: readonly object[] = []): Json {
  return withSpec(vip(address, service, { conditions }), { bgp, l2: l2RulesJson(NO_LAYER2) });
}

/** A speaker's Lease with a BGP report. */
export function bgpSpeaker(node: string, sessions: readonly object[], announced: readonly string[] = []): Json {
  return speaker(node, 0, {
    [BGP_ANNOTATION]: JSON.stringify({ instance: `${node}/1`, rank: 0, sessions, announced }),
  });
}
