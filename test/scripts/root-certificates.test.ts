import { X509Certificate } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import { expect, test } from "@jest/globals";
import { installRootCertificates } from "../../scripts/image/root-certificates.ts";

/** Maps each file name to the common name of its certificate. */
function installed(certificates: readonly string[]): Map<string, string | undefined> {
  const directory = mkdtempSync(join(tmpdir(), "berth-certificates-"));
  try {
    installRootCertificates(certificates, directory);
    const subjectOf = (file: string) => new X509Certificate(readFileSync(join(directory, file))).subject;
    return new Map(readdirSync(directory).map((file) => [file, /CN=(.*)/.exec(subjectOf(file))?.[1]]));
  } finally {
    rmSync(directory, { recursive: true });
  }
}

test("every root certificate gets a file, named as by `openssl rehash`", () => {
  const files = installed(rootCertificates);
  expect(files.size).toBe(rootCertificates.length);
  expect(files.get("4042bcee.0")).toBe("ISRG Root X1");
  expect(files.get("988a38cb.0")).toBe("NetLock Arany (Class Gold) Főtanúsítvány");
});

test("certificates with the same subject are numbered", () => {
  const [pem = ""] = rootCertificates;
  expect([...installed([pem, pem]).keys()].map((file) => file.slice(8)).sort()).toEqual([".0", ".1"]);
});
