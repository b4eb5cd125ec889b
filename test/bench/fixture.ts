/** Runs a benchmark in a lab, in which Berth is not yet installed. */
import { Berth } from "../e2e/berth.ts";
import { withConfiguredLab } from "../lab/environment.ts";
import { startLab } from "../lab/lab.ts";

type Benchmark = (berth: Berth) => Promise<void>;

/** For a benchmark that does not clean up. */
export async function inNewLab(run: Benchmark, servers = 0): Promise<void> {
  const lab = await startLab({ servers });
  await run(new Berth(lab)).finally(() => lab.stop());
}

/** Uses the kept lab if BERTH_LAB=keep is set, and otherwise a new one that the other variables describe. */
export async function inSharedLab(run: Benchmark, { nodes = 3, servers = 0 } = {}): Promise<void> {
  const { lab, release } = await withConfiguredLab({ nodes, servers });
  if (lab.nodes.length !== nodes || lab.servers.length !== servers)
    throw new Error(`this benchmark needs a lab with --nodes ${nodes} --servers ${servers}`);
  await run(new Berth(lab)).finally(release);
}
