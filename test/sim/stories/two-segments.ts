/** A converged cluster whose nodes have an interface on each of two segments. */
import type { Cluster, ClusterOptions } from "../world/cluster.ts";
import { segmentOf } from "../world/objects.ts";
import type { SimWire } from "../world/wire.ts";
import { settled } from "./story.ts";

export interface TwoSegments {
  readonly cluster: Cluster;
  /** A node that holds addresses on both segments. */
  readonly node: string;
  /** The second segment. */
  readonly wire: SimWire;
}

export function twoSegments(options: Partial<ClusterOptions>): TwoSegments {
  const { cluster } = settled({ addresses: 6, addressesBeside: 6, ...options });
  const node = cluster.names.find((name) => [0, 1].every((segment) => heldOn(cluster, name, segment).length > 0));
  const wire = cluster.wires.get("eth1");
  if (node === undefined || wire === undefined) throw new Error("nobody holds addresses on two segments");
  return { cluster, node, wire };
}

/** The addresses on one segment whose record names the node. */
export function heldOn(cluster: Cluster, node: string, segment: number): readonly string[] {
  return [...cluster.api.vips.keys()].filter((one) => segmentOf(one) === segment && cluster.holder(one) === node);
}

/** Kills the switch port: the node keeps its carrier, but can neither send nor receive. */
export function breakPort(wire: SimWire, node: string): void {
  wire.mute.add(node);
  wire.deaf.add(node);
}
