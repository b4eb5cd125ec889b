/**
 * Tests the web sites behind one address from docs/examples.md. Traefik routes the paths of a host name to their
 * Services.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, expect, test } from "@jest/globals";
import { BACKENDS, measureOutage, placePods, SHORT_OUTAGE_MS } from "../bench/dead-node/outage.ts";
import { prepareTraefik, type Traefik } from "../lab/addons/traefik.ts";
import { runOrThrow } from "../lab/host/run.ts";
import type { PodObject } from "./api-objects.ts";
import { MARK_PODS } from "./berth.ts";
import { useBerth } from "./fixture.ts";
import { example, examplesDir, namespace, service } from "./manifests.ts";
import { setMarkScope } from "./mark-scope.ts";

const HOST = "shop.example.com";
const SITES = ["shop", "shop-admin"];

const { lab, berth, onCleanUp } = useBerth();
let traefik: Traefik;
let directory: string;
let certificate: string;
let address: string;

/** Creates a certificate that only the client's --cacert trusts. */
async function createCertificate(): Promise<void> {
  directory = await mkdtemp(join(tmpdir(), "berth-ingress-"));
  certificate = join(directory, "shop.crt");
  const key = join(directory, "shop.key");
  const kind = "-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 1".split(" ");
  const names = ["-subj", `/CN=${HOST}`, "-addext", `subjectAltName=DNS:${HOST}`];
  await runOrThrow(["openssl", "req", ...kind, ...names, "-keyout", key, "-out", certificate]);
  await berth.kubectl("create", "secret", "tls", "shop-tls", `--cert=${certificate}`, `--key=${key}`);
}

beforeAll(async () => {
  traefik = await prepareTraefik();
  await lab.loadImage(traefik.image);
  await berth.apply(...example("first-pool"));
  await berth.kubectl("apply", "--server-side", "-f", traefik.gatewayCrds);
  await berth.kubectl("wait", "--for=condition=Established", "-f", traefik.gatewayCrds, "--timeout=60s");
  await berth.kubectl("apply", "-f", traefik.manifest);
  await berth.apply(...example("shop"));
  await createCertificate();
  for (const name of SITES) await berth.rollout(name);
  await berth.rollout("traefik", "traefik");
  address = await berth.address("traefik", "traefik");
  await berth.holder(address);
}, 3_600_000);

onCleanUp(async () => {
  const manifests = [`${examplesDir}/ingress.yaml`, `${examplesDir}/gateway.yaml`, traefik.manifest];
  await berth.deleteNamespace("traefik");
  await berth.kubectl("delete", "secret", "shop-tls", "--ignore-not-found");
  await berth.kubectl("delete", "service,deployment", ...SITES, "--ignore-not-found");
  await berth.kubectl("delete", ...manifests.flatMap((file) => ["-f", file]), "--ignore-not-found", "--wait=false");
  await berth.kubectl("delete", "-f", traefik.gatewayCrds, "--wait=false");
  await rm(directory, { recursive: true, force: true });
});

/**
 * Requests the URL by host name, verifying the certificate. Returns the pod that replied and the client address that
 * it saw.
 */
async function get(url: string): Promise<{ readonly pod: string; readonly forwarded: string } | undefined> {
  const names = [80, 443].flatMap((port) => ["--resolve", `${HOST}:${port}:${address}`]);
  const curl = ["curl", "--silent", "--fail", "--max-time", "5", "--cacert", certificate, ...names, url];
  const { code, stdout } = await lab.exec("c1", curl);
  return code === 0 ? JSON.parse(stdout) : undefined;
}

/** Checks that each path leads to its Service over HTTP and HTTPS, and that the pods learn the client's address. */
async function expectSites(): Promise<void> {
  const forwarded = lab.host("c1").ipv4;
  for (const site of [`https://${HOST}`, `http://${HOST}`]) {
    await lab.waitFor(`a response from ${site}`, () => get(`${site}/admin`), { timeoutMs: 30_000 });
    expect(await get(`${site}/`)).toMatchObject({ pod: expect.stringMatching(/^shop-(?!admin)/), forwarded });
    expect(await get(`${site}/admin/users`)).toMatchObject({ pod: expect.stringMatching(/^shop-admin-/), forwarded });
  }
}

/** Waits until the object's status has the shared address. */
async function published(kind: string, jsonPath: string): Promise<void> {
  const wait = [`--for=jsonpath={${jsonPath}}=${address}`, "--timeout=30s"];
  await berth.kubectl("wait", `${kind}/shop`, ...wait);
}

test("Ingress routes two paths of a host name through Traefik's address, with and without TLS", async () => {
  await berth.apply(...example("ingress"));
  await expectSites();
  await published("ingress", ".status.loadBalancer.ingress[0].ip");
}, 120_000);

test("Gateway API routes the same paths through the same address", async () => {
  await berth.kubectl("delete", "-f", `${examplesDir}/ingress.yaml`, "--ignore-not-found");
  const isGone = async () => (await get(`http://${HOST}/`)) === undefined;
  await lab.waitUntil("Traefik to stop routing the Ingress", isGone, { timeoutMs: 30_000 });
  await berth.apply(...example("gateway"));
  await expectSites();
  await published("gateway", ".status.addresses[0].value");
}, 120_000);

/** Routes every request without a known host name, as the lab's client sends them, to the Service. */
function catchAllIngress(name: string, ns: string): object {
  const paths = [{ path: "/", pathType: "Prefix", backend: { service: { name, port: { number: 80 } } } }];
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "Ingress",
    metadata: { name, namespace: ns },
    spec: { ingressClassName: "traefik", rules: [{ http: { paths } }] },
  };
}

test("with markPodsNotReady=all, requests fail for at most 2.5 s after a backend's node dies", async () => {
  const ns = "ingress-backends";
  const { items } = await lab.get<{ items: PodObject[] }>("/api/v1/namespaces/traefik/pods");
  const survivor = items[0]?.spec.nodeName ?? "";
  const [active] = await berth.controllerNodes();
  const victim = lab.nodes.find(({ name }) => name !== survivor && name !== active)?.name ?? "";
  onCleanUp(() => berth.deleteNamespace(ns));
  await berth.apply(namespace(ns));
  await placePods(berth, [victim, survivor], ns);
  await berth.apply(
    service(BACKENDS, { namespace: ns, type: "ClusterIP", ports: [80] }),
    catchAllIngress(BACKENDS, ns),
  );
  onCleanUp(() => berth.setMarkPods(MARK_PODS));
  await berth.setMarkPods(true);
  onCleanUp(() => setMarkScope(berth, "berth"));
  await setMarkScope(berth, "all");
  const outage = { namespace: ns, victim, client: "c1", addresses: { cluster: address }, downMs: SHORT_OUTAGE_MS };
  const { failed, lastFailedMs } = (await measureOutage(lab, outage)).failures.cluster;
  expect(failed).toBeGreaterThan(0);
  expect(lastFailedMs).toBeLessThanOrEqual(2_500);
}, 300_000);
