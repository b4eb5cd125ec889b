/** Simulates the condition that speakers write when a foreign host uses an address. */
import type { TestCluster } from "./test-cluster.ts";

export const FOREIGN_MAC = "02:aa:00:00:00:01";

/** Reports that a foreign host replies for the address. */
export function reportForeignHost(
  cluster: TestCluster,
  address: string,
  mac = FOREIGN_MAC,
  holder?: { node: string; epoch: number },
): void {
  const message = `${mac}, a host outside the cluster, replies for ${address} as well. Change that host's address`;
  write(cluster, address, { status: "True", reason: "ForeignHost", message }, holder);
}

/** Reports that the foreign host no longer replies. */
export function clearForeignHost(cluster: TestCluster, address: string): void {
  write(cluster, address, { status: "False", reason: "NoConflict", message: "" });
}

function write(
  cluster: TestCluster,
  address: string,
  condition: { readonly status: string; readonly reason: string; readonly message: string },
  holder?: { node: string; epoch: number },
): void {
  const name = cluster.vips().find((vip) => vip.address === address)?.meta.name ?? address;
  cluster.vipStatus(name, {
    conditions: [{ type: "Conflict", lastTransitionTime: "2026-06-01T00:00:00Z", ...condition }],
    ...(holder === undefined ? {} : { holder }),
  });
}
