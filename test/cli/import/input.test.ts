/** Tests reading the same configuration in different encodings, layouts and wrappers. */
import { describe, expect, test } from "@jest/globals";
import { runImport } from "./run-import.ts";

const POOL = `apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: lab
  namespace: metallb-system
spec:
  addresses:
  - 192.0.2.32/28
  autoAssign: false
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata:
  name: lab
  namespace: metallb-system
`;
const SPEC = { addresses: ["192.0.2.32/28"], autoAssign: false };

const utf8 = new TextEncoder();
/** Encodes text as little-endian or big-endian UTF-16. */
function wide(text: string, order: "little" | "big"): Uint8Array {
  const units = [...text].map((letter) => letter.charCodeAt(0));
  return Uint8Array.from(
    units.flatMap((unit) => (order === "little" ? [unit & 255, unit >> 8] : [unit >> 8, unit & 255])),
  );
}
const bytes = (text: string): Uint8Array => Uint8Array.from(text, (letter) => letter.charCodeAt(0));
const object = { apiVersion: "metallb.io/v1beta1", kind: "IPAddressPool", metadata: { name: "lab" }, spec: SPEC };
const text = (indent: string) => POOL.replace(/^/gm, indent);
const CONFIG = "address-pools: [{ name: lab, protocol: layer2, auto-assign: false, addresses: [192.0.2.32/28] }]";

describe("reads the same pool from", () => {
  test.each<{ readonly how: string; readonly content: string | Uint8Array }>([
    { how: "text", content: POOL },
    { how: "UTF-8", content: utf8.encode(POOL) },
    { how: "UTF-8 with a byte order mark", content: utf8.encode(`\uFEFF${POOL}`) },
    {
      how: "two concatenated files, each with a byte order mark",
      content: utf8.encode(`\uFEFF# lab\n---\n\uFEFF${POOL}`),
    },
    { how: "UTF-16 as Windows writes it", content: wide(`\uFEFF${POOL}`, "little") },
    { how: "UTF-16 without a byte order mark", content: wide(POOL, "little") },
    { how: "big-endian UTF-16", content: wide(`\uFEFF${POOL}`, "big") },
    { how: "big-endian UTF-16 without a byte order mark", content: wide(POOL, "big") },
    { how: "Latin-1 in a comment", content: bytes(`# f\xFCr das B\xFCro\n${POOL}`) },
    { how: "Windows line endings", content: POOL.replaceAll("\n", "\r\n") },
    { how: "classic Mac line endings", content: POOL.replaceAll("\n", "\r") },
    { how: "a DOS end-of-file character", content: `${POOL}\u001A` },
    { how: "a file without a final newline", content: POOL.trimEnd() },
    { how: "trailing spaces", content: POOL.replaceAll("\n", "  \n") },
    { how: "tabs as indentation", content: POOL.replaceAll("  ", "\t") },
    { how: "tabs after spaces", content: POOL.replace("  autoAssign", "\tautoAssign").replace("  - ", "\t- ") },
    { how: "non-breaking spaces from a web page", content: POOL.replaceAll("  ", "\u00A0 ") },
    { how: "a Markdown code fence", content: `\`\`\`yaml\n${POOL}\`\`\`\n` },
    { how: "empty documents", content: `---\n---\n${POOL}---\n# nothing\n` },
    { how: "two kubectl outputs without --- between them", content: POOL.replace("---\n", "") },
    { how: "JSON", content: JSON.stringify(object) },
    { how: "JSON with tabs", content: JSON.stringify(object, null, "\t") },
    {
      how: "two JSON objects in a row",
      content: `{"apiVersion":"v1","kind":"Namespace"}\n${JSON.stringify(object, null, 2)}`,
    },
    { how: "a kubectl List", content: JSON.stringify({ apiVersion: "v1", kind: "List", items: [object] }) },
    {
      how: "a typed list",
      content: JSON.stringify({ apiVersion: "metallb.io/v1beta1", kind: "IPAddressPoolList", items: [object] }),
    },
    {
      how: "a list as the API server returns it",
      content: JSON.stringify({
        apiVersion: "metallb.io/v1beta1",
        kind: "IPAddressPoolList",
        items: [{ metadata: { name: "lab" }, spec: SPEC }],
      }),
    },
    { how: "the same pool in two documents", content: `${POOL}---\n${POOL}` },
    {
      how: "an anchor and a merge key",
      content: `apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: { name: lab }\nspec:\n  <<: { autoAssign: no }\n  addresses: [&lan "192.0.2.32/28"]\n`,
    },
    { how: "chart values", content: `configInline:\n  ${CONFIG}` },
    {
      how: "a Flux HelmRelease",
      content: `apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nspec: { values: { configInline: { ${CONFIG} } } }`,
    },
    {
      how: "a k3s HelmChart with the values as a string",
      content: `apiVersion: helm.cattle.io/v1\nkind: HelmChart\nspec:\n  valuesContent: |-\n    configInline:\n      ${CONFIG}`,
    },
    { how: "objects among the values of another chart", content: `extraObjects:\n- ${JSON.stringify(object)}` },
    {
      how: "manifests in a ConfigMap",
      content: `apiVersion: v1\nkind: ConfigMap\ndata:\n  metallb.yaml: |\n${text("    ")}`,
    },
  ])("$how", ({ content }) => {
    const { pools, problems } = runImport("metallb", content);
    expect(problems).toEqual([]);
    expect(pools).toEqual({ lab: SPEC });
  });
});

describe("adds a note about irregular input", () => {
  test.each([
    { how: "tabs", content: POOL.replaceAll("  ", "\t"), note: /^1\.yaml: Invalid YAML was repaired/ },
    {
      how: "another code page",
      content: bytes(`# B\xFCro\n${POOL}`),
      note: /^1\.yaml: The file is not valid UTF-8 and was read as Windows-1252/,
    },
  ])("$how", ({ content, note }) => {
    expect(runImport("metallb", content).notes).toContainEqual(expect.stringMatching(note));
  });

  test("a file with nothing to import among other files", () => {
    const { notes, problems } = runImport("metallb", POOL, "apiVersion: v1\nkind: Namespace\nmetadata: { name: x }");
    expect(problems).toEqual([]);
    expect(notes).toContain("2.yaml: No supported pools, settings or Services found in this file");
  });
});

test("preserves names that look like numbers or booleans", () => {
  const names = ["007", "1.10", "7", "no", "1e3"];
  const items = names.map((name, index) => `- { name: ${name}, protocol: layer2, addresses: [10.0.${index}.0/24] }`);
  const { pools } = runImport("metallb", `address-pools:\n${items.join("\n")}`);
  expect(Object.keys(pools).sort()).toEqual([...names].sort());
});

describe("reports the file, document, field, value and remedy for invalid input", () => {
  const pool = (spec: string, name = "lab") =>
    `apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata: { name: ${name} }\nspec: ${spec}\n`;
  const first = "1.yaml, document 1, IPAddressPool lab, spec.addresses[0]";
  test.each([
    { what: "an empty file", content: "", problem: "1.yaml, document 1: the file is empty" },
    { what: "only comments", content: "# later\n", problem: "1.yaml, document 1: the file is empty" },
    {
      what: "kubectl table output",
      content: "NAME   AUTO ASSIGN\nlab    true\n",
      problem:
        "1.yaml, document 1: expected an object, but found plain text. Export objects with `kubectl get -o yaml`",
    },
    {
      what: "wrong indentation",
      content: "spec:\n  addresses:\n - 10.0.0.1\n",
      problem: /^1\.yaml, document 1: invalid YAML or JSON at line 3 \("- 10\.0\.0\.1"\): .*import from the cluster$/,
    },
    {
      what: "a line with a password",
      content: "a: 1\npassword: 'geheim\n",
      problem: /^(?!.*geheim).*invalid YAML or JSON/,
    },
    ...["*geheim", "!geheim x", "!ge!heim x", "\n  'geheim' x"].map((value) => ({
      what: `the password ${JSON.stringify(value)}`,
      content: `a: 1\npassword: ${value}\n`,
      problem: /^(?!.*(ge!|heim)).*invalid YAML or JSON/,
    })),
    {
      what: "a Helm template",
      content: "spec:\n  addresses: {{ .Values.range }}\n",
      problem: /^1\.yaml, document 1: templates are not supported\. .*helm template/,
    },
    {
      what: "ambiguous tabs",
      content: "a:\n  b:\n\tc: 1\n",
      problem: /tabs and spaces are mixed/,
    },
    {
      what: "another product",
      content: "apiVersion: cilium.io/v2\nkind: CiliumLoadBalancerIPPool\nmetadata: { name: x }",
      problem:
        /^1\.yaml, document 1: no MetalLB pools found \(the input contains CiliumLoadBalancerIPPool \(cilium\.io\/v2\)\)\. Import the output of `kubectl get .*`$/,
    },
    {
      what: "an invalid address",
      content: pool("{ addresses: [10.0.0.300] }"),
      problem: `${first} "10.0.0.300": "10.0.0.300" is not an IP address: use a range such as 10.0.0.200-10.0.0.220 or a CIDR such as 10.0.0.16/28`,
    },
    {
      what: "a reversed range",
      content: pool("{ addresses: [10.0.0.9-10.0.0.1] }"),
      problem: /ends before it begins: swap the two addresses$/,
    },
    {
      what: "addresses that a Service cannot use",
      content: pool("{ addresses: [127.0.0.0/24] }"),
      problem: /127\.0\.0\.0\/24.*loopback.*Remove them from the range$/,
    },
    {
      what: "a variable",
      content: pool(`{ addresses: ['\${RANGE}'] }`),
      problem:
        /^1\.yaml, document 1, IPAddressPool lab, spec\.addresses\[0\] "\$\{RANGE\}": the value is an unresolved placeholder\. .*import from the cluster$/,
    },
    {
      what: "a placeholder",
      content: pool("{ addresses: ['<your range>'] }"),
      problem: /is an unresolved placeholder/,
    },
    {
      what: "SOPS",
      content: pool("{ addresses: ['ENC[AES256_GCM,data:eA==]'] }"),
      problem: /is encrypted with SOPS\. Import the output of `sops -d`/,
    },
    {
      what: "SOPS in a ConfigMap",
      content:
        "apiVersion: v1\nkind: ConfigMap\nmetadata: { name: config }\ndata: { config: 'ENC[AES256_GCM,data:eA==]' }",
      problem: /^1\.yaml, document 1, ConfigMap config, data\.config: the value is encrypted with SOPS/,
    },
    {
      what: "no addresses",
      content: pool("{ autoAssign: true }"),
      problem:
        "1.yaml, document 1, IPAddressPool lab, spec.addresses: required value. Add addresses, or remove the pool",
    },
    {
      what: "an object instead of a range",
      content: pool("{ addresses: [{ from: 10.0.0.1 }] }"),
      problem: `${first}: must be an address range, such as 10.0.0.200-10.0.0.220`,
    },
    {
      what: "no name",
      content: pool("{ addresses: [10.0.0.0/28] }", "''"),
      problem: "1.yaml, document 1, IPAddressPool, metadata.name: required value. Give the pool a name",
    },
    {
      what: "an invalid boolean",
      content: pool("{ addresses: [10.0.0.0/28], autoAssign: maybe }"),
      problem: '1.yaml, document 1, IPAddressPool lab, spec.autoAssign "maybe": must be true or false',
    },
    {
      what: "an invalid number",
      content: pool("{ addresses: [10.0.0.0/28], serviceAllocation: { priority: high } }"),
      problem: /spec\.serviceAllocation\.priority "high": must be an integer/,
    },
    {
      what: "a selector with an unknown operator",
      content: pool(
        "{ addresses: [10.0.0.0/28], serviceAllocation: { serviceSelectors: [{ matchExpressions: [{ key: a, operator: Is }] }] } }",
      ),
      problem: /spec\.serviceAllocation\.serviceSelectors\[0\]: invalid label selector/,
    },
    {
      what: "an error in the second document",
      content: `${pool("{ addresses: [10.0.0.0/28] }", "good")}---\n${pool("{ addresses: [x] }")}`,
      problem: /^1\.yaml, document 2, IPAddressPool lab, spec\.addresses\[0\] "x": /,
    },
    {
      what: "the same pool twice, with different ranges",
      content: `${pool("{ addresses: [10.0.0.0/28] }")}---\n${pool("{ addresses: [10.0.0.0/27] }")}`,
      problem:
        /^1\.yaml, document 2, IPAddressPool lab "lab": duplicate pool name, .* in 1\.yaml, document 1\. Import only the pool/,
    },
    {
      what: "Helm parameters",
      content: 'parameters: [{ name: "configInline.address-pools[0].name", value: x }]',
      problem: /settings passed as Helm parameters are not supported/,
    },
    {
      what: "kustomize patches",
      content: "resources: [../base]\npatches: [{ target: { kind: IPAddressPool }, patch: '[]' }]",
      problem: /a Kustomization modifies .*kubectl kustomize DIRECTORY/,
    },
  ])("$what", ({ content, problem }) => {
    const { problems } = runImport("metallb", content);
    expect(problems).toHaveLength(1);
    expect(problems[0]).toEqual(typeof problem === "string" ? problem : expect.stringMatching(problem));
  });
});

test("comments out the pools when there is a problem, so that piping into kubectl renumbers no Service", () => {
  const broken =
    "address-pools:\n- { name: a, protocol: layer2, addresses: ['$X'] }\n- { name: b, protocol: layer2, addresses: [10.0.0.0/28] }";
  const { pools, yaml } = runImport("metallb", broken);
  expect(pools).toEqual({ b: { addresses: ["10.0.0.0/28"] } });
  expect(yaml).toContain("#   name: b\n");
  expect(yaml).toContain("\n# IMPORT FAILED. The IPPools are commented out, ");
});
