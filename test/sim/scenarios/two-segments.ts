/** A converged cluster whose nodes have an interface on each of two segments. */
import type { Cluster, ClusterOptions } from "../world/cluster.ts";
import type { SimNetwork } from "../world/network.ts";
import { segmentOf } from "../world/objects.ts";
import { settledCluster } from "./fixtures.ts";

export interface TwoSegments {
  readonly cluster: Cluster;
  /** A node that holds addresses on both segments. */
  readonly node: string;
  /** The second segment. */
  readonly network: SimNetwork;
}

export function twoSegments(options: Partial<ClusterOptions>): TwoSegments {
  const { cluster } = settledCluster({ addresses: 6, secondSegmentAddresses: 6, ...options });
  const node = cluster.names.find((name) => [0, 1].every((segment) => heldOn(cluster, name, segment).length > 0));
  const network = cluster.networks.get("eth1");
  if (node === undefined || network === undefined) throw new Error("nobody holds addresses on two segments");
  return { cluster, node, network };
}

/** The addresses on one segment whose record names the node. */
export function heldOn(cluster: Cluster, node: string, segment: number): readonly string[] {
  return [...cluster.api.vips.keys()].filter((one) => segmentOf(one) === segment && cluster.holder(one) === node);
}

/** Kills the switch port: the node keeps its carrier, but can neither send nor receive. */
export function breakPort(network: SimNetwork, node: string): void {
  network.mute.add(node);
  network.deaf.add(node);
}
