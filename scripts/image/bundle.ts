/**
 * How the programs are bundled. What a bundle holds stays in the memory of every process, its text as well as what runs when it is
 * loaded, so what no program of ours can reach is left out by name: 2.5 MB of text became 0.5, and a controller's own memory 17 MiB instead of 27.
 */
import { relative } from "node:path";
import type { BuildOptions, Plugin } from "esbuild";
import { packageVersion, root } from "./names.ts";

interface StubbedImport {
  /** The file that imports it; everybody else still gets the real one. */
  readonly importer: RegExp;
  readonly path: RegExp;
  /** What the importer finds in its place. */
  readonly stub: string;
}

/** An authenticator of client-node that is never the one. */
const authenticatorStub = (name: string): string => `export class ${name} { isAuthProvider() { return false; } }`;
const emptyModule = "module.exports = {};";
const kubeConfigModule = /\/@kubernetes\/client-node\/dist\/config\.js$/;
/** Runs the program that a kubeconfig names; only where a person works. */
const execAuthStub: StubbedImport = {
  importer: kubeConfigModule,
  path: /^\.\/exec_auth\.js$/,
  stub: authenticatorStub("ExecAuth"),
};

const commonStubs: readonly StubbedImport[] = [
  // Ways to log in that need another program or a browser: lib/kube/client.ts refuses a kubeconfig that asks for one.
  { importer: kubeConfigModule, path: /^\.\/azure_auth\.js$/, stub: authenticatorStub("AzureAuth") },
  execAuthStub,
  { importer: kubeConfigModule, path: /^\.\/gcp_auth\.js$/, stub: authenticatorStub("GoogleCloudPlatformAuth") },
  { importer: kubeConfigModule, path: /^\.\/oidc_auth\.js$/, stub: authenticatorStub("OpenIDConnectAuth") },
  // client-node's own connections and proxies: ours are made in lib/kube/transport.ts, and a proxy is refused.
  { importer: kubeConfigModule, path: /^(undici|socks|socks-proxy-agent|hpagent)$/, stub: emptyModule },
  { importer: kubeConfigModule, path: /^\.\/(gen\/index|middleware)\.js$/, stub: emptyModule },
  // Parts of prom-client that its index loads for everybody; lib/runtime/metrics.ts has metrics of its own.
  {
    importer: /\/prom-client\/index\.js$/,
    path: /^\.\/lib\/(cluster|defaultMetrics|pushgateway|summary)$/,
    stub: emptyModule,
  },
];

/** Parts of what forwards a port. */
const portForwardStubs: readonly StubbedImport[] = [
  // Every model of Kubernetes, to find the pod of a Service: a pod is named here.
  {
    importer: /\/@kubernetes\/client-node\/dist\/portforward\.js$/,
    path: /^\.\/gen\/index\.js$/,
    stub: "export const AppsV1Api = undefined, CoreV1Api = undefined;",
  },
  // Native code that is not installed; ws does without where they do not load.
  {
    importer: /\/ws\/lib\//,
    path: /^(bufferutil|utf-8-validate)$/,
    stub: 'throw new Error("module excluded from the bundle");',
  },
];

/** Fails the build when one of the above matches nothing any more: the package has changed, and something new is in the bundle. */
const stubImportsPlugin = (stubs: readonly StubbedImport[]): Plugin => ({
  name: "leave-out",
  setup({ onResolve, onLoad, onEnd }) {
    const used = new Set<StubbedImport>();
    onResolve({ filter: /./ }, ({ path, importer }) => {
      const index = stubs.findIndex((stub) => stub.importer.test(importer) && stub.path.test(path));
      const match = stubs[index];
      if (match === undefined) return undefined;
      used.add(match);
      return { path: `${index}:${path}`, namespace: "absent" };
    });
    onLoad({ filter: /./, namespace: "absent" }, ({ path }) => ({
      contents: stubs[Number.parseInt(path, 10)]?.stub ?? "",
    }));
    onEnd(() => ({
      errors: stubs
        .filter((stub) => !used.has(stub))
        .map((stub) => ({ text: `bundle exclusion ${stub.path} matches no import. Update scripts/image/bundle.ts` })),
    }));
  },
});

/**
 * The configuration of @kubernetes/client-node imports every generated model, though only the types of a few; the package
 * does not say that its files have no side effects. Saying it here leaves the models out: 7 MB less in each process.
 */
const treeShakeClientNodePlugin: Plugin = {
  name: "only-what-is-used",
  setup({ onResolve, resolve }) {
    onResolve({ filter: /./ }, async ({ path, pluginData, ...resolveOptions }) => {
      if (pluginData === "resolved" || resolveOptions.kind === "entry-point") return undefined;
      const resolved = await resolve(path, { ...resolveOptions, pluginData: "resolved" });
      return resolved.path.includes("/node_modules/@kubernetes/client-node/")
        ? { ...resolved, sideEffects: false }
        : resolved;
    });
  },
};

/**
 * Options for esbuild.
 * @param entryPoints name of the bundle to source
 * @param directory where bundles go, absolute
 * @param external packages that are loaded from node_modules beside the bundles
 * @param version what the programs say to --version
 */
export function bundleOptions(
  entryPoints: Readonly<Record<string, string>>,
  directory: string,
  external: readonly string[],
  version: string = packageVersion,
): BuildOptions & { readonly metafile: true } {
  return {
    absWorkingDir: root,
    entryPoints: { ...entryPoints },
    outdir: relative(root, directory),
    bundle: true,
    // CommonJS, because an ES module that imports node:http reads every property of it, and behind three of them Node keeps a
    // WebSocket with an HTTP client of its own: 15 MB resident, 6 anonymous.
    format: "cjs",
    define: { "import.meta.url": "bundleUrl", BERTH_VERSION: JSON.stringify(version) },
    banner: { js: '"use strict"; const bundleUrl = require("node:url").pathToFileURL(__filename).href;' },
    platform: "node",
    target: "node26",
    external: [...external],
    plugins: [stubImportsPlugin(commonStubs), treeShakeClientNodePlugin],
    // V8 keeps the text, in two bytes a character if one of them is not ASCII. Names stay, and lines: they are what a stack trace says.
    minifyWhitespace: true,
    minifySyntax: true,
    lineLimit: 160,
    charset: "ascii",
    legalComments: "none",
    metafile: true,
    logLevel: "warning",
  };
}

/** `kubectl berth` in one file, for Node 22 and newer on any system. @param interpreter what starts it */
export function cliOptions(path: string, version?: string, interpreter = "/usr/bin/env node"): BuildOptions {
  const { outdir: _, banner, ...options } = bundleOptions({ "kubectl-berth": "cli/main.ts" }, root, [], version);
  return {
    ...options,
    outfile: relative(root, path),
    target: "node22",
    plugins: [
      stubImportsPlugin([...commonStubs.filter((stub) => stub !== execAuthStub), ...portForwardStubs]),
      treeShakeClientNodePlugin,
    ],
    banner: { js: `#!${interpreter}\n${banner?.["js"]} ${nodeVersionCheck}` },
  };
}

/** Node 22 has no Error.isError; what is older lacks more, and would say so in words that help nobody. */
const nodeVersionCheck = `if (Number.parseInt(process.versions.node) < 22) {
  console.error("error: kubectl berth requires Node 22 or newer, but " + process.execPath + " is " + process.versions.node);
  process.exit(1);
}
Error.isError ??= (one) => one instanceof Error;`;
