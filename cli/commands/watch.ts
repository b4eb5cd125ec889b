/**
 * `kubectl berth watch`: prints the time and reason whenever an address appears, disappears or moves to another node.
 * All three count as a "move".
 */
import { formatMove, MoveFinder } from "../../controller/view/moves.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import { createInformer } from "../../lib/kube/informer.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { API_VERSION } from "../../lib/model/meta.ts";
import { parseVirtualIP, type VirtualIP } from "../../lib/model/virtual-ip.ts";
import { systemClock } from "../../lib/runtime/clock.ts";
import { silentLogger } from "../../lib/runtime/log.ts";
import { systemRandom } from "../../lib/runtime/random.ts";

/** Watches until the returned function is called. */
export function watchMoves(api: KubeApi, printLine: (line: string) => void): () => void {
  const moves = new MoveFinder();
  const vips = createInformer<VirtualIP>(
    api,
    {
      path: apiPath(API_VERSION, "virtualips"),
      parse: parseVirtualIP,
      onChange: (name) => {
        const move = moves.recordChange(name, vips.get(name));
        if (move === undefined) return;
        printLine(`${new Date(systemClock.wallMs()).toLocaleTimeString("en-GB")}  ${formatMove(move)}`);
      },
      onSynced: () => {
        moves.setInitialList(vips.list());
        printLine(`Watching ${vips.list().length} address(es) for moves. Press Ctrl+C to stop`);
      },
    },
    { clock: systemClock, random: systemRandom, log: silentLogger },
  );
  vips.start();
  return () => vips.stop();
}
