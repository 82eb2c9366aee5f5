// A member in Node.js, on the C library. It serves the topic "shout", and prints the publications under "room:".
//
//     npm install
//     export LD_LIBRARY_PATH=$HOME/.local/lib
//     node main.js ada 7001
//     node main.js bob 7002 127.0.0.1:7001
//
// Then type "publish room:42 hello", "call shout hello" or "get KEY". Ctrl-D, Ctrl-C and SIGTERM make it leave.
"use strict";
const { createInterface } = require("node:readline");
const { Node } = require("./gossip.js");

const quoted = (text) => JSON.stringify(String(text));

async function execute(node, line) {
  const [command, name = "", ...words] = line.split(" ");
  const data = Buffer.from(words.join(" "));
  if (command === "publish") return node.publish(name, data);
  if (command === "call") return console.log("reply", quoted(await node.call(name, data)));
  if (command !== "get") throw new Error(`unknown command ${quoted(command)}; use publish, call or get`);
  const value = node.get(name);
  console.log(value === undefined ? "no value" : `value ${quoted(value)}`);
}

async function run(node) {
  await node.waitReady();
  await node.subscribe(
    "room:",
    (subject, data) => console.log("publication", quoted(subject), quoted(data)),
    () => console.log("publications lost"), // a real program reloads its data here
  );
  node.serve("shout", async (request) => request.toString().toUpperCase());
  const stopping = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => stopping.abort());
  console.log("ready");

  for await (const line of createInterface({ input: process.stdin, signal: stopping.signal })) {
    if (stopping.signal.aborted) break;
    await execute(node, line).catch((error) => console.log("error:", error.message));
  }
  process.stdin.destroy();
}

async function main(name, port, ...seeds) {
  if (port === undefined) throw new Error("usage: node main.js NAME PORT [SEED...]");
  const node = await Node.open({ name, bind_addr: "127.0.0.1", bind_port: port, seeds: seeds.join(","), map_size: "64MiB" });
  try {
    await run(node);
  } finally {
    await node.close();
  }
}

main(...process.argv.slice(2)).catch((error) => {
  console.error(error.message);
  process.exitCode = 1;
});
