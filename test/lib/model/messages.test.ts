/**
 * The literals are what the named commits wrote, and clusters still store them. To reword a message, add a row and keep
 * the old ones. Released parsers must be able to read the new wording too.
 */
import { describe, expect, test } from "@jest/globals";
import * as messages from "../../../lib/model/messages.ts";
import { ip } from "../address/text.ts";

const MAC = "02:00:5e:10:00:01";
const ALL = "2b0f25c, 462cd09, 9f796b75, 4931c780, 4a6b0c8f";

describe("assigned addresses", () => {
  const plain = { ip: ip("10.0.0.1"), pool: "lan", renumber: "", hasSharingConflict: false };
  const noted = { ip: ip("fd99::1"), pool: "v6", renumber: "now, (1); 5%", hasSharingConflict: true };
  const inUse = "10.0.0.9 is in use by default/other";

  test.each([
    [ALL, "10.0.0.1 from IPPool lan", [plain], []],
    [ALL, "10.0.0.1 from IPPool lan (shared)", [{ ...plain, hasSharingConflict: true }], []],
    [ALL, "10.0.0.1 from IPPool lan; 10.0.0.9 is in use by default/other", [plain], [inUse]],
    [
      ALL,
      "10.0.0.1 from IPPool lan, fd99::1 from IPPool v6 (renumber now%2C%20%281%29%3B%205%25) (shared)",
      [plain, noted],
      [],
    ],
  ])("%s wrote: %s", (_, message, addresses, problems) => {
    expect(messages.formatAssignedMessage(addresses, problems)).toBe(message);
    expect(messages.parseAssignedMessage(message)).toEqual(addresses);
    expect(messages.parseAssignedCauses(message)).toEqual(problems);
  });

  test(`${ALL} wrote the same pending renumber request`, () => {
    const message = "10.0.0.1 from IPPool lan; berth.dev/renumber try%202 waits: 10.0.0.9 is in use by default/other";
    expect(messages.formatAssignedMessage([plain], [messages.formatRenumberPending("try 2", inUse)])).toBe(message);
    expect(messages.reportsRenumberPending(message, "try 2")).toBe(true);
    expect(messages.reportsRenumberPending(message, "try")).toBe(false);
  });

  test.each([
    [
      "2b0f25c, 462cd09",
      "its IPv6 address is withheld until the other family has one too (ipFamilyPolicy RequireDualStack)",
    ],
    [
      "9f796b75, 4931c780, 4a6b0c8f",
      "IPv6 address not assigned until the other IP family has one too (ipFamilyPolicy: RequireDualStack)",
    ],
    ["this version", messages.formatOtherFamilyMissing(6)],
  ])("%s wrote a problem that is not a cause: %s", (_, problem) => {
    expect(messages.parseAssignedCauses(`${inUse}; ${problem}`)).toEqual([inUse]);
  });
});

describe("the note about prior addresses", () => {
  const problem = "10.0.0.9 is in use by default/other";
  const names = ["10.0.0.5", "fd99::5", "lb.example.com"];

  test.each([
    [ALL, " (before: 10.0.0.5, fd99::5, lb.example.com)", names, names],
    [ALL, " (before: many)", Array.from({ length: 250 }, (_, index) => `10.0.0.${index}`), "many"],
  ])("%s wrote:%s", (_, note, written, parsed) => {
    expect(messages.formatPriorNote(written)).toBe(note);
    expect(messages.parsePriorNote(`${problem}${note}`)).toEqual(parsed);
    expect(messages.stripPriorNote(`${problem}${note}`)).toBe(problem);
  });

  test("counts only at the end of the message", () => {
    expect(messages.parsePriorNote(`${messages.formatPriorNote(names)}; ${problem}`)).toEqual([]);
  });
});

describe("a pool that is not ready", () => {
  test.each([
    ["2b0f25c, 462cd09", "the IPPool lan.v2 cannot be used: its addresses cannot be read"],
    ["9f796b75, 4931c780, 4a6b0c8f", 'IPPool "lan.v2" cannot be used: spec.addresses is invalid'],
    ["4931c780, 4a6b0c8f", `IPPool "lan.v2" has no IPv6 prefix yet (see the pool's IPv6Prefix condition)`],
    [
      "4931c780, 4a6b0c8f",
      'IPPool "lan.v2" cannot derive MACs, because the namespace kube-system was not found. Set its spec.dhcp.clusterName',
    ],
    ["this version", messages.formatPoolNotReady("lan.v2", 'cannot be used: "x" is invalid')],
  ])("%s wrote: %s", (_, message) => {
    expect(messages.parsePoolNotReady(message)).toBe("lan.v2");
  });
});

describe("a missing IPv6 prefix, which releases before 4931c780 did not report", () => {
  test.each([
    [
      "4931c780, 4a6b0c8f",
      `10.0.0.1 from IPPool v4; IPPool "lan" has no IPv6 prefix yet (see the pool's IPv6Prefix condition)`,
    ],
    ["this version", messages.formatPrefixWait("lan")],
  ])("%s wrote to a Service: %s", (_, message) => {
    expect(messages.reportsPrefixWait(message, "lan")).toBe(true);
    expect(messages.reportsPrefixWait(message, "v4")).toBe(false);
  });

  test.each([
    ["4931c780, 4a6b0c8f", "spec.dynamicIPv6 has no IPv6 prefix yet (see the pool's IPv6Prefix condition)"],
    ["this version", messages.NO_PREFIX_MESSAGE],
  ])("%s wrote to an IPPool: %s", (_, message) => {
    expect(messages.expandNoPrefix(`${message}; other`, "cause $&")).toBe("cause $&; other");
  });

  test("is not found in another problem", () => {
    expect(messages.expandNoPrefix("spec.addresses is invalid", "cause")).toBeUndefined();
  });
});

describe("a DHCP lease, which releases before 4931c780 did not report", () => {
  test.each([
    [
      "4931c780, 4a6b0c8f",
      'Waiting for a DHCP lease for MAC 02:00:5e:10:00:01. If this lasts, no speaker runs the DHCP client: check that a node that IPPool "lan" selects has an up-to-date speaker, and a default route or an interface in spec.l2.interfaces',
      "NoReport",
    ],
    [
      "4931c780, 4a6b0c8f",
      "No DHCP server has offered an address to MAC 02:00:5e:10:00:01 on interface eth0 of node n1. Check that the server runs and has free addresses, and that DHCP snooping on the switch does not verify MAC addresses",
      "NoOffer",
    ],
    [
      "4931c780, 4a6b0c8f",
      "No DHCP lease for MAC 02:00:5e:10:00:01 on interface eth0 of node n1: it was refused. Check the server's log",
      undefined,
    ],
    [
      "4931c780, 4a6b0c8f",
      "The DHCP server does not reply to renewals of the lease of 10.0.0.1 for MAC 02:00:5e:10:00:01",
      undefined,
    ],
    ["this version", messages.formatLeaseWait(MAC, "lan"), "NoReport"],
    ["this version", messages.formatNoOffer(messages.formatLeaseMac(MAC)), "NoOffer"],
  ])("%s wrote: %s", (_, message, reason) => {
    expect(messages.parseLeaseMacs(message)).toEqual([MAC]);
    expect(messages.parseLeaseReason(message)).toBe(reason);
    expect(messages.withoutLeaseMac(message, MAC)).toBe(message.replace(`MAC ${MAC}`, "the Service's MAC"));
  });
});

describe("a foreign host", () => {
  test.each([
    [
      "2b0f25c, 462cd09",
      "02:00:5e:10:00:01, no node of this cluster, answers for 10.0.0.1: give that host another address",
    ],
    [
      "2b0f25c, 462cd09",
      "02:00:5e:10:00:01, no node of this cluster, answers for 10.0.0.1 as well: give that host another address",
    ],
    [
      "9f796b75, 4931c780, 4a6b0c8f",
      "02:00:5e:10:00:01, a host outside the cluster, replies for 10.0.0.1. Change that host's address",
    ],
    [
      "9f796b75, 4931c780, 4a6b0c8f",
      "02:00:5e:10:00:01, a host outside the cluster, replies for 10.0.0.1 as well. Change that host's address",
    ],
    ["this version", messages.formatForeignHost(MAC, "10.0.0.1", false)],
    ["this version", messages.formatForeignHost(MAC, "fd99::1", true)],
  ])("%s wrote: %s", (_, message) => {
    expect(messages.parseForeignHost(message)).toBe(MAC);
  });
});

describe("an unreachable address, which 2b0f25c did not report", () => {
  const command = "sysctl -w net/ipv4/conf/eth0/proxy_arp=0 net/ipv4/conf/all/proxy_arp=0";

  test.each([
    [
      "462cd09",
      `10.0.0.1: the kernel of n2 answers for it as well on eth0 (proxy ARP), and draws clients away: on that node run ${command}, and write it into /etc/sysctl.d`,
    ],
    [
      "9f796b75, 4931c780, 4a6b0c8f",
      `10.0.0.1: the kernel on node n2 also replies for this address on eth0 (proxy ARP) and diverts client traffic. On that node, run ${command}, and persist it in /etc/sysctl.d`,
    ],
    ["this version", messages.formatUnreachable("10.0.0.1", "the kernel drops packets, see /etc/sysctl.d")],
  ])("%s wrote: %s", (_, message) => {
    expect(messages.parseUnreachable(message, "10.0.0.1")).toMatch(/^the kernel .* \/etc\/sysctl\.d$/);
    expect(messages.parseUnreachable(message, "10.0.0.10")).toBeUndefined();
  });
});

test("marks a pod as 4931c780 did, the first release to mark any", () => {
  expect(messages.formatPodMark({ name: "n1", bootId: "b1" })).toBe("Berth found node n1 unreachable (boot ID b1)");
});
