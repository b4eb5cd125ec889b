/**
 * Writes Node's public root certificates as an OpenSSL certificate directory (see openssl-rehash(1)).
 *
 * By default Node parses all of them at start-up and keeps them, although a pod trusts only its cluster's CA. With
 * --use-openssl-ca, it reads a certificate from this directory only when it needs it, which happens if a kubeconfig
 * names no CA.
 */
import { hash, X509Certificate } from "node:crypto";
import { join } from "node:path";
import { installText } from "./files.ts";

const [UTF8_STRING, SEQUENCE, SET, VERSION] = [0x0c, 0x30, 0x31, 0xa0];

/** A DER element (ITU-T X.690, section 8.1). */
interface Element {
  readonly tag: number;
  readonly content: Buffer;
}

/** Writes each PEM certificate to the file in which OpenSSL looks for its subject. */
export function installRootCertificates(certificates: readonly string[], directory: string): void {
  for (const [name, sameSubject] of Map.groupBy(certificates, subjectHash)) {
    for (const [index, pem] of sameSubject.entries()) installText(`${pem}\n`, join(directory, `${name}.${index}`));
  }
}

/** Equals `openssl x509 -subject_hash`. That program is not needed for anything else, so the build does without it. */
function subjectHash(pem: string): string {
  const [certificate] = decode(new X509Certificate(pem).raw);
  const [signed] = children(certificate);
  // RFC 5280, section 4.1: serial number, signature algorithm, issuer, validity, subject.
  const subject = children(signed).filter(({ tag }) => tag !== VERSION)[4];
  const names = children(subject).map((name) => encode(SET, children(name).map(canonicalAttribute)));
  return hash("sha1", Buffer.concat(names), "buffer").readUInt32LE().toString(16).padStart(8, "0");
}

/** OpenSSL compares names as UTF-8, ignoring ASCII case and repeated spaces. No root has a name in another encoding. */
function canonicalAttribute(attribute: Element): Buffer {
  const [type, value] = children(attribute);
  if (type === undefined || value === undefined) throw new Error("a root certificate has a malformed subject");
  const text = value.content.toString().replace(/[A-Z]/g, (letter) => letter.toLowerCase());
  const canonical = Buffer.from(text.replace(/ +/g, " ").trim());
  return encode(SEQUENCE, [encode(type.tag, [type.content]), encode(UTF8_STRING, [canonical])]);
}

function children(parent: Element | undefined): Element[] {
  return parent === undefined ? [] : decode(parent.content);
}

function decode(bytes: Buffer): Element[] {
  if (bytes.length === 0) return [];
  const first = bytes.readUInt8(1);
  const lengthBytes = first < 0x80 ? 0 : first - 0x80;
  const start = 2 + lengthBytes;
  const end = start + (lengthBytes === 0 ? first : bytes.readUIntBE(2, lengthBytes));
  return [{ tag: bytes.readUInt8(0), content: bytes.subarray(start, end) }, ...decode(bytes.subarray(end))];
}

/** The content must be shorter than 256 bytes. */
function encode(tag: number, parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  return Buffer.concat([Buffer.of(tag, ...(content.length < 0x80 ? [] : [0x81]), content.length), content]);
}
