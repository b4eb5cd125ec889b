/**
 * An image registry for the lab, and skopeo to push to it, both from Debian. It uses plain HTTP, like many home
 * registries.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Output } from "../host/run.ts";
import type { Lab } from "../lab.ts";
import type { Spawned } from "../network/spawned.ts";
import { nodePaths } from "../paths.ts";
import { libraryPath, unpackedPackages } from "../toolchain/packages.ts";

const PORT = 5000;
const PACKAGES = ["docker-registry", "skopeo"];

/**
 * Returns the HOST:PORT of the registry on a client, which is the prefix of its image names. It is reachable only
 * inside the lab.
 */
export function registryHost(lab: Lab, client: string): string {
  return `${lab.host(client).ipv4}:${PORT}`;
}

export class Registry {
  readonly #lab: Lab;
  readonly #client: string;
  readonly #unpacked: string;
  readonly #directory: string;
  readonly #process: Spawned;

  private constructor(lab: Lab, client: string, unpacked: string, directory: string) {
    const config = join(directory, "config.json");
    this.#lab = lab;
    this.#client = client;
    this.#unpacked = unpacked;
    this.#directory = directory;
    this.#process = lab.spawn(client, [join(unpacked, "usr/bin/docker-registry"), "serve", config]);
  }

  /** Starts an empty registry on a client, configures every node to use it, and waits until it responds. */
  static async start(lab: Lab, client: string): Promise<Registry> {
    const unpacked = await unpackedPackages("registry", PACKAGES);
    const directory = mkdtempSync(join(tmpdir(), "berth-registry-"));
    const host = registryHost(lab, client);
    const storage = { filesystem: { rootdirectory: join(directory, "data") } };
    // JSON is YAML.
    writeFileSync(
      join(directory, "config.json"),
      JSON.stringify({ version: "0.1", log: { level: "warn" }, storage, http: { addr: host } }),
    );
    for (const { name } of lab.nodes) {
      const folder = join(nodePaths(name).registriesDir, host);
      mkdirSync(folder, { recursive: true });
      writeFileSync(join(folder, "hosts.toml"), `server = "http://${host}"\n[host."http://${host}"]\n`);
    }
    const registry = new Registry(lab, client, unpacked, directory);
    const responds = async () => {
      const { code } = await lab.exec(client, ["curl", "--silent", "--fail", "--max-time", "1", `http://${host}/v2/`]);
      return code === 0 ? true : undefined;
    };
    await lab.waitFor("the registry to respond", responds);
    return registry;
  }

  /** Runs skopeo on the registry's machine. */
  skopeo(...args: readonly string[]): Promise<Output> {
    // Inherit nothing from the caller, whose proxy would be used for the registry.
    const env = { LD_LIBRARY_PATH: libraryPath(this.#unpacked) };
    // The default policy, from a package that skopeo depends on, also accepts everything.
    const program = [join(this.#unpacked, "usr/bin/skopeo"), "--insecure-policy"];
    return this.#lab.exec(this.#client, [...program, ...args], { env, timeoutMs: 120_000 });
  }

  async stop(): Promise<void> {
    await this.#process.stop();
    rmSync(this.#directory, { recursive: true });
  }
}
