/** Slows the API server down so that a call takes up to two seconds. It recovers by itself. */
import type { Lab } from "../../lab/lab.ts";

const HELD_MS = 1_950;
const FREE_MS = 50;
/** A limit, so that a caller that forgets to end the fault does not leave the API server stopped. */
const ROUNDS_MAX = 60;

/** Repeatedly pauses the API server for two seconds and lets it run briefly. */
export function slowApi(lab: Lab): () => Promise<void> {
  const { pid } = lab.programProcess("kube-apiserver") ?? {};
  if (pid === undefined) throw new Error("the API server is not running");
  let over = false;
  const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
  const done = (async () => {
    for (let round = 0; round < ROUNDS_MAX && !over; round++) {
      process.kill(pid, "SIGSTOP");
      await sleep(HELD_MS);
      process.kill(pid, "SIGCONT");
      await sleep(FREE_MS);
    }
  })();
  return async () => {
    over = true;
    await done;
  };
}
