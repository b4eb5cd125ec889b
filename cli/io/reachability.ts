/** Tests whether Service addresses are reachable from this machine. */
import { connect } from "node:net";
import { ASSIGNED_CONDITION } from "../../controller/allocation/published.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { Finding } from "../doctor/checks.ts";

const TIMEOUT_MS = 2_000;
/**
 * A small sample is enough, because a network fault that blocks one Service's address usually blocks the others too.
 */
const MAX_SERVICES_TESTED = 5;

/**
 * Connects to the first TCP port of the first few Services that have an address from Berth. Returns one result per
 * Service. `remedy` is the advice that is appended to each failure message.
 */
export function checkReachability(services: readonly Service[], remedy: string): Promise<readonly Finding[]> {
  const targets = services.flatMap((service) => {
    const port = service.ports.find((servicePort) => servicePort.protocol === "TCP")?.port;
    const isManagedByBerth = service.conditions.some(({ type }) => type === ASSIGNED_CONDITION);
    const ip = service.ingress[0]?.ip ?? "";
    return isManagedByBerth && ip !== "" && port !== undefined ? [{ name: serviceKey(service.meta), ip, port }] : [];
  });
  return Promise.all(targets.slice(0, MAX_SERVICES_TESTED).map((target) => checkTarget(target, remedy)));
}

async function checkTarget(
  { name, ip, port }: { name: string; ip: string; port: number },
  remedy: string,
): Promise<Finding> {
  // An empty string means that the connection succeeded.
  const error = await new Promise<string>((resolve) => {
    const socket = connect({ host: ip, port, timeout: TIMEOUT_MS });
    const end = (text: string): void => {
      socket.destroy();
      resolve(text);
    };
    socket.on("connect", () => end(""));
    socket.on("timeout", () => end(`timed out after ${TIMEOUT_MS / 1_000} s`));
    socket.on("error", ({ message }) => end(message));
  });
  const subject = `${name}: ${ip} port ${port}`;
  if (error === "") return { isGood: true, message: `${subject} is reachable from this machine` };
  return { isGood: false, message: `${subject} is not reachable from this machine (${error}). ${remedy}` };
}
