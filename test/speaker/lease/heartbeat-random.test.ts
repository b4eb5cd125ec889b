import { expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { seededRandom } from "../../seeded-random.ts";
import { HeartbeatSimulation, type Process, role } from "./heartbeat-simulation.ts";

/**
 * Processes on one node are randomly started, killed, frozen, cut off and shut down, and lose responses. After the
 * faults end, exactly the process named in the Lease must be active, and every other one must be waiting or finished.
 */
test.each(Array.from({ length: IS_FULL ? 100 : 10 }, (_, seed) => seed))(
  "exactly one process ends up active: seed %i",
  (seed) => {
    const random = seededRandom(seed);
    const world = new HeartbeatSimulation(1 + Math.floor(random() * 500));
    const links = ["up", "up", "down", "lost"] as const;
    let pods = 0;
    const boot = () => world.boot(`pod${pods++}/1`, Math.floor(random() * 2 ** 32));
    boot();
    for (let round = 0; round < 40; round++) {
      const one = world.processes[Math.floor(random() * world.processes.length)];
      if (one === undefined) throw new Error("no process");
      const draw = random();
      if (draw < 0.15 && pods < 12) boot();
      else if (draw < 0.3) one.alive = !one.alive;
      else if (draw < 0.4 && one.alive) world.input(one, { type: "shutdown" });
      else if (draw < 0.5 && one.alive) world.show(one, true);
      else one.link = links[Math.floor(random() * links.length)] ?? "up";
      world.run(random() * 6_000);
    }
    for (const one of world.processes) {
      one.link = "up";
      one.alive = one.alive && role(one) !== "ended";
    }
    const last = boot();
    world.run(5_000);
    // Shut down all remaining processes except the newest.
    for (const one of world.processes) if (one !== last && one.alive) world.input(one, { type: "shutdown" });
    world.run(20_000);
    for (const one of world.processes) if (one !== last && one.alive) world.input(one, { type: "release" });
    world.run(20_000);
    const alive = world.processes.filter((one: Process) => one.alive);
    expect(alive.filter((one) => role(one) === "acting")).toEqual([last]);
    expect(world.lease().instance).toBe(last.state.instance);
    expect(alive.filter((one) => one !== last && role(one) !== "ended")).toEqual([]);
  },
);
