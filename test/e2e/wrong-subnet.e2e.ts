/** Goes from a pool in the wrong subnet to a working address, with the commands that Berth's messages give. */
import { beforeAll, expect, test } from "@jest/globals";
import { chartPath } from "../lab/addons/helm.ts";
import { berthNamespace, target } from "./berth.ts";
import { useHelmRelease } from "./helm-release.ts";
import { manualPool } from "./manifests.ts";
import { UserShell } from "./migration-steps.ts";

const ns = "wrong-subnet";
const README_RANGE = "192.168.1.200-192.168.1.220";

const { lab, berth, tenant, release, onCleanUp } = useHelmRelease(ns, 4);
let shell: UserShell;

beforeAll(async () => {
  shell = await UserShell.open(lab);
  const pools = `pools[0].name=default,pools[0].addresses[0]=${README_RANGE}`;
  const other = "pools[1].name=other,pools[1].addresses[0]=10.99.0.240/32,pools[1].autoAssign=false";
  await shell.run([`helm install berth charts/berth -n berth-system --create-namespace --set '${pools},${other}'`]);
  await berth.ready();
}, 600_000);

onCleanUp(() => shell.close());

async function eventOf(service: string, reason: string): Promise<string> {
  const probe = async () => (await berth.events(service, reason, ns)).at(-1)?.message;
  return lab.waitFor(`a ${reason} event on ${service}`, probe, { timeoutMs: 60_000 });
}

/** The plugin in Berth's image, which is all that a user has who followed the README. */
async function explainInPod(service: string): Promise<string> {
  const exec = ["exec", "-n", berthNamespace, "deploy/berth-controller", "--", "kubectl-berth"];
  return (await lab.kubectl([...exec, "explain", "-n", ns, `svc/${service}`])).stdout;
}

/** The event, the condition, `explain` and `doctor`. */
async function messagesAbout(service: string, address: string) {
  const event = await eventOf(service, "NoInterface");
  const { status } = await berth.vip(address);
  const condition = status?.conditions?.find(({ type }) => type === "Announced")?.message ?? "";
  const doctor = (await berth.cli("c1", ["doctor"])).stdout;
  return { event, condition, explain: await explainInPod(service), doctor };
}

function commandIn(message: string, start: string): string {
  const command = new RegExp(`\`(${start}[^\`]*)\``).exec(message)?.[1];
  if (command === undefined) throw new Error(`no command starts with "${start}" in: ${message}`);
  return command;
}

/** The first address of the only subnet that the message names. */
function networkIn(message: string): string {
  return /The nodes are in (\S+)\/\d+, so/.exec(message)?.[1] ?? `no single subnet in: ${message}`;
}

async function expectWorkingAddress(service: string, address: string): Promise<void> {
  const hasAddress = async () => (await berth.ingress(service, ns)).some(({ ip }) => ip === address);
  await lab.waitUntil(`${service} to get ${address}`, hasAddress, { timeoutMs: 30_000 });
  await berth.holder(address);
  await berth.waitUntilReachable("c1", target(address));
}

test("the README's range in the chart's pool is corrected without the plugin", async () => {
  const messages = await messagesAbout("web", await tenant.address("web"));
  const { event, explain, doctor } = messages;
  const starts = ["helm get values", "helm upgrade", "kubectl annotate"];
  const [getValues = "", upgrade = "", annotate = ""] = starts.map((start) => commandIn(event, start));
  for (const message of Object.values(messages)) {
    expect(networkIn(message)).toBe("10.99.0.0");
    expect(starts.map((start) => commandIn(message, start))).toEqual([getValues, upgrade, annotate]);
  }
  expect(explain + doctor).not.toContain("kubectl edit ippool");
  expect(doctor.match(/✗/g)).toHaveLength(1);

  const range = [232, 235].map((host) => networkIn(event).replace(/0$/, String(host))).join("-");
  await shell.run([getValues, `sed -i s/${README_RANGE}/${range}/ ${getValues.split(" ").at(-1)}`, upgrade]);
  expect(commandIn(await eventOf("web", "AddressOutsidePool"), "kubectl annotate")).toBe(annotate);
  await shell.run([annotate.replace("NAMESPACE", ns).replace("NAME", "web")]);
  await expectWorkingAddress("web", "10.99.0.232");

  await release.run("upgrade", "berth", chartPath, "-n", berthNamespace, "--reset-then-reuse-values");
  expect((await tenant.poolObject("default")).status?.addresses).toBe(range);
  expect((await tenant.poolObject("other")).status?.availableIPv4).toBe(1);
}, 300_000);

test.each([
  ["kubectl berth renumber", "plugin", 1],
  ["kubectl annotate", "annotation", 2],
])(
  "the IPv6 range of a pool made with kubectl is corrected with %s, and IPv4 stays",
  async (renumber, name, number) => {
    const [ipv4, wrong] = [`10.99.0.5${number}`, `2001:db8::${number}:1`];
    await berth.apply(manualPool(name, [`${ipv4}/32`, `${wrong}/128`]));
    await berth.apply(tenant.serviceManifest(name, name, { families: "RequireDualStack" }));
    expect(await tenant.addresses(name, 2)).toEqual([ipv4, wrong]);
    const messages = await messagesAbout(name, wrong);
    const { event, explain, doctor } = messages;
    const commands = (message: string) => ["kubectl edit", renumber].map((start) => commandIn(message, start));
    for (const message of Object.values(messages))
      expect([networkIn(message), commands(message)]).toEqual(["fd99::", commands(event)]);
    expect(explain + doctor).not.toContain("helm upgrade");

    const [edit = "", renumbering = ""] = commands(event);
    const right = `${networkIn(event)}${number}:1`;
    await shell.run([`KUBE_EDITOR='sed -i s/${wrong}/${right}/' ${edit}`]);
    await shell.run([renumbering.replace("NAMESPACE", ns).replace("NAME", name)]);
    await expectWorkingAddress(name, right);
    expect(await tenant.addresses(name, 2)).toEqual([ipv4, right]);
  },
  200_000,
);
