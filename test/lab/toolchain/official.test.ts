import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "@jest/globals";
import { longTest } from "../../long-test.ts";
import { fetchEtcd, fetchPrograms, sums } from "./official.ts";

const names = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet", "kubectl"];

/** Builds an archive with the layout of a Kubernetes release, whose scripts print their name and arguments. */
function serverArchive(work: string, programs: readonly string[], kubelet = ""): Buffer {
  const bin = join(work, "kubernetes/server/bin");
  rmSync(join(work, "kubernetes"), { recursive: true, force: true });
  mkdirSync(bin, { recursive: true });
  for (const name of [...programs, "kubeadm"]) {
    const last = name === "kubelet" ? kubelet : "";
    writeFileSync(join(bin, name), `#!/bin/sh\necho "${name} $#: $*"\n${last}\n`, { mode: 0o755 });
  }
  return execFileSync("tar", ["-cz", "-C", work, "kubernetes"]);
}

describe("the official Kubernetes binaries", () => {
  const work = mkdtempSync(join(tmpdir(), "berth-official-"));
  const directory = join(work, "cache", "kubernetes");
  const answers: Record<string, (response: ServerResponse) => void> = {};
  let server: Server;
  let base = "";

  beforeAll(async () => {
    process.env["no_proxy"] = "127.0.0.1";
    server = createServer(({ url = "" }, response) => {
      const answer = answers[url];
      if (answer === undefined) response.writeHead(404).end();
      else answer(response);
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  });
  afterAll(async () => {
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
    rmSync(work, { recursive: true });
  });

  const sumOf = (content: Uint8Array): string => createHash("sha512").update(content).digest("hex");
  const fetched = (path: string, sha512: string, slowSecondsMax = 20): Promise<void> =>
    fetchPrograms({ url: `${base}${path}`, digest: `sha512:${sha512}`, slowSecondsMax }, directory, () => {});
  const leftOver = (): string[] => (existsSync(join(work, "cache")) ? readdirSync(join(work, "cache")) : []);

  test("run by name, with their arguments unchanged", async () => {
    const archive = serverArchive(work, names);
    answers["/good"] = (response) => response.end(archive);
    await fetched("/good", sumOf(archive));
    expect(leftOver()).toEqual(["kubernetes"]);
    expect(readdirSync(directory).sort()).toEqual(["cluster", ...names].sort());
    for (const name of names) {
      const output = execFileSync(join(directory, "cluster"), [name, "--a=b c", "*"], { encoding: "utf8" });
      expect(output.trim()).toBe(`${name} 2: --a=b c *`);
    }
    rmSync(directory, { recursive: true });
  });

  test.each([
    { what: "a server without the archive", path: "/absent", because: /\/absent: curl: .*404/ },
    {
      what: "an archive with the wrong checksum",
      path: "/other",
      because: /\/other does not have the published checksum/,
    },
    {
      what: "an archive that lacks a program",
      path: "/incomplete",
      because: /kubernetes\/server\/bin\/kubectl: Not found/,
    },
    { what: "a kubelet that does not run here", path: "/foreign", because: /cluster kubelet --version exited with 3/ },
  ])("$what: reports the error and leaves no files behind", async ({ path, because }) => {
    const sent: Record<string, Buffer> = {
      "/other": serverArchive(work, names),
      "/incomplete": serverArchive(work, names.slice(0, -1)),
      "/foreign": serverArchive(work, names, "exit 3"),
    };
    const content = sent[path];
    if (content !== undefined) answers[path] = (response) => response.end(content);
    const sum = content === undefined || path === "/other" ? sumOf(Buffer.from("another")) : sumOf(content);
    await expect(fetched(path, sum)).rejects.toThrow(because);
    expect(leftOver()).toEqual([]);
  });

  test("are joined by etcd's release, but only with the right checksum", async () => {
    mkdirSync(join(work, "etcd-v3"));
    writeFileSync(join(work, "etcd-v3/etcd"), "#!/bin/sh\necho etcd\n", { mode: 0o755 });
    const archive = execFileSync("tar", ["-cz", "-C", work, "etcd-v3"]);
    answers["/etcd"] = (response) => response.end(archive);
    const fetchWith = (sum: string) => fetchEtcd({ url: `${base}/etcd`, digest: `sha256:${sum}` }, directory, () => {});
    await expect(fetchWith("0")).rejects.toThrow("does not have the published checksum");
    const etcd = await fetchWith(createHash("sha256").update(archive).digest("hex"));
    expect(execFileSync(etcd, { encoding: "utf8" })).toBe("etcd\n");
    rmSync(directory, { recursive: true });
  });

  longTest("gives up on a download that stalls", async () => {
    answers["/stalled"] = (response) => response.writeHead(200, { "content-length": 1000 }).write("begun");
    await expect(fetched("/stalled", sumOf(Buffer.from("begun")), 1)).rejects.toThrow(/Operation too slow/);
    expect(leftOver()).toEqual([]);
  });
});

test("have checksums for the version that the lab compiles", () => {
  const module = readFileSync(new URL("../go/cluster/go.mod", import.meta.url), "utf8");
  const version = /k8s\.io\/kubernetes (v[\d.]+)/.exec(module)?.[1];
  const archives = ["amd64", "arm64"].map((processor) => `${version}/kubernetes-server-linux-${processor}.tar.gz`);
  expect(Object.keys(sums)).toEqual(archives);
  for (const sum of Object.values(sums)) expect(sum).toMatch(/^[0-9a-f]{128}$/);
});
