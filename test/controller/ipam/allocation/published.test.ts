import { describe, expect, test } from "@jest/globals";
import { claimedIps, publishedAddresses, publishedIps } from "../../../../controller/ipam/allocation/published.ts";
import { formatIp } from "../../../../lib/address/ip.ts";
import { formatAssignedMessage } from "../../../../lib/model/messages.ts";
import { ip } from "../../../lib/address/text.ts";
import { assigned, serviceOf } from "../../../objects.ts";

describe("published addresses", () => {
  test("parses the condition message back, even when it includes problems", () => {
    const given = [
      { ip: ip("10.0.0.1"), pool: "first", renumber: "today, (at) noon; 100 %", hasSharingConflict: true },
      { ip: ip("fd99::1"), pool: "second", renumber: "", hasSharingConflict: false },
    ];
    const message = formatAssignedMessage(given, [
      "10.0.0.9 is in use by default/other",
      'IPPool "b" not found. Create it, or fix the berth.dev/pool annotation',
    ]);
    const service = serviceOf("web", { ingress: ["192.0.2.1", "fd99::1"], conditions: [assigned(message)] });
    expect(publishedAddresses(service)).toEqual(given);
    expect(claimedIps(service).map(formatIp)).toEqual(["10.0.0.1", "fd99::1", "192.0.2.1"]);
  });

  test.each(["%zz", "a".repeat(64)])("ignores a note that Berth did not write: %s", (note) => {
    const message = `10.0.0.1 from IPPool first (renumber ${note})`;
    const service = serviceOf("web", { conditions: [assigned(message)] });
    expect(publishedAddresses(service)).toMatchObject([{ pool: "first", renumber: "", hasSharingConflict: false }]);
  });

  test("finds no published address for a Service without addresses, whatever its message mentions", () => {
    const message = formatAssignedMessage([], ["10.0.0.9 from IPPool first is what somebody wanted"]);
    expect(publishedIps(serviceOf("web", { conditions: [assigned(message, "AddressInUse", "False")] }))).toEqual([]);
  });
});
