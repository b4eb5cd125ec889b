import { expect, test } from "@jest/globals";
import {
  notificationFailure,
  socketFailure,
  socketSetupFailure,
  withSourceAddress,
} from "../../../../speaker/bgp/protocol/failures.ts";
import { sessionConfig } from "./fixtures.ts";

const CONFIG = sessionConfig("192.0.2.9");

test("a refused connection says that the router cannot connect instead", () => {
  expect(socketFailure(CONFIG, "ECONNREFUSED").message).toContain("Berth never listens");
});

test("a kernel without TCP MD5 is named, and other socket errors are passed on", () => {
  expect(socketSetupFailure("setsockopt(TCP_MD5SIG): ENOPROTOOPT").message).toContain("CONFIG_TCP_MD5SIG");
  expect(socketSetupFailure("setsockopt(TCP_MD5SIG): ENOMEM").message).toMatch(/cannot create the socket: .*ENOMEM$/);
});

test("the source address appears only where the router may not know the node", () => {
  const failures = [
    socketFailure(CONFIG, "ECONNRESET"),
    notificationFailure(CONFIG, { code: 6, subcode: 5 }),
    notificationFailure(CONFIG, { code: 6, subcode: 1 }),
  ];
  const namesSource = failures.map((failure) => withSourceAddress(failure, "192.0.2.1").message.includes("192.0.2.1"));
  expect(namesSource).toEqual([true, true, false]);
});
