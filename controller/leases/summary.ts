/** What the controller keeps of a speaker's Lease. */
import { BGP_ANNOTATION } from "../../lib/model/bgp/report.ts";
import { readGonePeers } from "../../lib/model/dead-nodes.ts";
import { asText, fields, type Json, textMap } from "../../lib/model/decode.ts";
import { LAYER2_KEY } from "../../lib/model/layer2-group.ts";
import { LEAVING_ANNOTATION, parseRawNodeNetworks, type RawNodeNetworks } from "../../lib/model/speaker-lease.ts";

/** See SpeakerLease for the fields. */
export interface LeaseSummary extends RawNodeNetworks {
  readonly leaving: boolean;
  /** The unparsed BgpReport. */
  readonly bgpJson: string | undefined;
  readonly gonePeers: readonly string[];
  readonly mayLeaveLayer2: boolean;
  readonly layer2Label: string | undefined;
}

export function parseLeaseSummary(raw: Json): LeaseSummary | undefined {
  const networks = parseRawNodeNetworks(raw);
  const meta = fields(fields(raw)["metadata"]);
  const annotations = textMap(meta["annotations"]);
  return (
    networks && {
      ...networks,
      leaving: annotations[LEAVING_ANNOTATION] === "true",
      bgpJson: annotations[BGP_ANNOTATION],
      gonePeers: readGonePeers(annotations, networks.instance),
      mayLeaveLayer2: annotations[LAYER2_KEY] === "false",
      layer2Label: asText(fields(meta["labels"])[LAYER2_KEY]),
    }
  );
}
