/** How to correct a pool that is in the wrong subnet. The speaker, the controller and the plugin use the same words. */
import type { Family } from "../address/ip.ts";
import { joinWithLimit } from "./text.ts";

/** With more, the advice might not fit into an event. */
const MAX_SUBNETS = 3;

interface WrongSubnet {
  readonly pool: string;
  /** The IP family of the misplaced addresses. */
  readonly family: Family;
  /** The nodes' subnets in that family, the likeliest choice first. */
  readonly subnets: readonly string[];
  /** Whether the Helm chart manages the pool. Undefined for speakers, which do not read IPPools. */
  readonly isChartPool?: boolean | undefined;
}

/** Returns sentences, the last without a full stop. */
export function formatSubnetAdvice({ pool, family, subnets, isChartPool }: WrongSubnet): string {
  const goal =
    subnets.length === 0
      ? `Berth found no IPv${family} subnet on the nodes' LAN. Add the nodes to the pool's subnet, or give the pool other addresses`
      : `The nodes are in ${joinWithLimit(subnets, MAX_SUBNETS)}, so give the pool unused addresses from there`;
  return [
    goal,
    ...describePoolChange(pool, isChartPool),
    `Then ${formatRenumberCommands(pool, family)}`,
    "Only if your router routes the current range to the nodes, set spec.l2.interfaces or use BGP instead",
  ].join(". ");
}

/**
 * The Helm commands use the manual's release name. They avoid `--set pools[0]…`, which replaces the whole list, so that
 * the chart would delete its other pools.
 */
function describePoolChange(pool: string, isChartPool: boolean | undefined): readonly string[] {
  const edit = `\`kubectl edit ippool ${pool}\``;
  if (isChartPool === false) return [`Run ${edit}`];
  const helm =
    "run `helm get values berth -n berth-system -o yaml > current.yaml`, edit pools in that file, and run `helm upgrade berth charts/berth -n berth-system -f current.yaml`";
  // `make install` manages only the pool of this name.
  const make = pool === "default" ? ["If you used make install, run `make install POOL=RANGE`"] : [];
  return isChartPool
    ? ["The Helm chart manages the pool, and an upgrade would undo a kubectl edit", ...make, `With Helm, ${helm}`]
    : [...make, `If the pool is in your Helm values, ${helm}`, `Otherwise run ${edit}`];
}

/**
 * The plugin in Berth's image may not change Services, so users who run it with `kubectl exec` need the annotation. The
 * text names no Service, so that `status` and `doctor` can list all of a pool's Services under one message.
 */
export function formatRenumberCommands(pool: string, family: Family): string {
  const annotate = `kubectl annotate --overwrite -n NAMESPACE svc/NAME berth.dev/renumber=only-IPv${family}:$(date +%s)`;
  return `run \`kubectl berth renumber ${pool}\` or, without a local plugin, \`${annotate}\``;
}
