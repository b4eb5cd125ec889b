// The smallest program with one worker thread and one TLS connection. It is CommonJS, like the speaker's bundles.
//
//     node bare-node.cjs PORT CA-FILE
const { isMainThread, parentPort, Worker } = require("node:worker_threads");

if (isMainThread) {
  const [port, caFile] = process.argv.slice(2);
  const ca = require("node:fs").readFileSync(caFile);
  new Worker(__filename).once("online", () => require("node:tls").connect({ host: "127.0.0.1", port, ca }).resume());
} else {
  parentPort.on("message", () => {});
}
