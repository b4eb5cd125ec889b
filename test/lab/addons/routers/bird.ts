/** BIRD 2. A command is one of birdc. */
import { runOrThrow } from "../../host/run.ts";
import type { RouterDriver } from "./installation.ts";

const KERNEL_PROTOCOL = 12;

export const bird: RouterDriver = {
  sessionDrop: /: BGP session closed/g,

  config({ asn, routerId, neighbours, localAsn, password, isMultihop }, statements) {
    const options = [isMultihop ? "multihop;" : "direct;", password ? `password "${password}";` : "", ...statements];
    const protocol = (neighbour: string, index: number) => `
protocol bgp node${index + 1} {
  local as ${asn}; neighbor ${neighbour} as ${localAsn}; ${options.join(" ")}
  ipv4 { import all; export none; };
  ipv6 { import all; export none; };
}`;
    return `
router id ${routerId};
protocol device {}
protocol kernel { merge paths; ipv4 { export all; }; }
protocol kernel { merge paths; ipv6 { export all; }; }
${neighbours.map(protocol).join("")}
`;
  },

  async start(installation, config) {
    const file = installation.write("bird.conf", `log stderr all;\ndebug protocols { events };\n${config}`);
    const flags = ["-f", "-c", file, "-s", installation.path("bird.ctl")];
    await runOrThrow(installation.program("usr/sbin/bird", "-p", ...flags));
    await installation.startDaemon(installation.program("usr/sbin/bird", ...flags), "bird.ctl");
    await runOrThrow(bird.client(installation, "show status"));
  },

  client: (installation, text) => installation.program("usr/sbin/birdcl", "-s", installation.path("bird.ctl"), text),
  routes: (installation) => installation.kernelRoutes(KERNEL_PROTOCOL),
};
