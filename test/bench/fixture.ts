/** Runs a benchmark in a lab, in which Berth is not yet installed. */
import { Berth } from "../e2e/berth.ts";
import { startLab } from "../lab/lab.ts";
import { withLab } from "../lab/shared.ts";

type Benchmark = (berth: Berth) => Promise<void>;

/** For a benchmark that does not clean up. */
export async function inNewLab(run: Benchmark): Promise<void> {
  const lab = await startLab();
  await run(new Berth(lab)).finally(() => lab.stop());
}

/** Uses the kept lab if BERTH_LAB=keep is set, and otherwise a new one. */
export async function inSharedLab(run: Benchmark, servers = 0): Promise<void> {
  const { lab, release } = await withLab({ servers });
  if (lab.servers.length !== servers) throw new Error(`this benchmark needs a lab with --servers ${servers}`);
  await run(new Berth(lab)).finally(release);
}
