/**
 * Stops and starts a node as if it ran k3s. That is one service with containerd, the kubelet, kube-proxy and, on a
 * server, the control plane. When it stops, the containers keep running and kube-proxy's rules stay in the kernel.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { programNames } from "../host/programs.ts";
import type { Lab } from "../lab.ts";
import { apiGet } from "./api-probe.ts";

/** How long the link stays up after the containers got SIGTERM, while systemd stops the other services. */
const SHUTDOWN_MS = 12_000;
/** A node that boots replies to ARP for a while before its kubelet runs. */
const BOOT_MS = 5_000;
const API_PROGRAMS = ["etcd", "kine", "kube-apiserver", "api-forwarder"];
const API_CLIENTS = ["kube-controller-manager", "kube-scheduler"];

/** Returns the lab's names for those of the programs that the node has. */
function programsOn(node: string, programs: readonly string[]): readonly string[] {
  return programs.map((program) => `${program}-${node}`).filter((name) => programNames().includes(name));
}

export async function stopK3s(lab: Lab, node: string): Promise<void> {
  const programs = programsOn(node, [...API_PROGRAMS, ...API_CLIENTS]);
  await Promise.all([lab.killNodePrograms(node), ...programs.map((name) => lab.stopProgram(name, "SIGKILL"))]);
}

/** Starts the programs that are not running. The kubelet and kube-proxy start only once a server is ready. */
export async function startK3s(lab: Lab, node: string): Promise<void> {
  for (const name of programsOn(node, API_PROGRAMS)) lab.startProgram(name);
  const isReady = async () => (await apiGet("/readyz")) === "ok";
  await lab.waitUntil("the API server to be ready", isReady, { timeoutMs: 60_000 });
  for (const name of programsOn(node, API_CLIENTS)) lab.startProgram(name);
  await lab.restartNodePrograms(node);
}

export async function powerOff(lab: Lab, node: string): Promise<void> {
  await lab.pullCable(node);
  await Promise.all([lab.wipeNode(node), stopK3s(lab, node)]);
}

export async function boot(lab: Lab, node: string): Promise<void> {
  await lab.plugCable(node);
  await sleep(BOOT_MS);
  await startK3s(lab, node);
}

/** Shuts down in systemd's order, without a drain. Returns when the containers got SIGTERM, as Unix time in ms. */
export async function shutDown(lab: Lab, node: string): Promise<number> {
  await stopK3s(lab, node);
  lab.killAllContainers(node, "SIGTERM");
  const terminatedAt = Date.now();
  await sleep(SHUTDOWN_MS);
  await powerOff(lab, node);
  return terminatedAt;
}
