// A member in Node.js, on the C library. It serves the topic "shout", and prints the publications under "room:".
//
//     npm install
//     export LD_LIBRARY_PATH=$HOME/.local/lib
//     node main.js    # in each of two terminals
//
// Then type "publish room:42 hello", "call shout hello", "put KEY VALUE", "get KEY" or "delete KEY".
// Ctrl-D, Ctrl-C and SIGTERM make it leave.
"use strict";
const { createInterface } = require("node:readline");
const { Node } = require("./gossip.js");

// Other members' text can contain commands for the terminal, and JSON escapes only some of them.
const escaped = (character) => `\\u{${character.codePointAt(0).toString(16)}}`;
const quoted = (text) => JSON.stringify(String(text)).replace(/[\p{C}\p{Zl}\p{Zp}]/gu, escaped);

async function execute(node, line) {
  const [command, name = "", ...words] = line.split(" ");
  const data = Buffer.from(words.join(" "));
  if (command === "publish") return node.publish(name, data);
  if (command === "call") return console.log("reply", quoted(await node.call(name, data)));
  if (command === "put") return node.put(name, data);
  if (command === "delete") return node.delete(name);
  if (command !== "get") throw new Error(`unknown command ${command}; use publish, call, put, get or delete`);
  const value = node.get(name);
  console.log(value === undefined ? "no value" : `value ${quoted(value)}`);
}

async function run(node) {
  await node.waitReady();
  const receive = (subject, data) => console.log("publication", quoted(subject), quoted(data));
  const lost = () => console.log("publications lost"); // a real program reloads its data here
  await node.subscribe("room:", receive, lost);
  node.serve("shout", async (request) => request.toString().toUpperCase());
  const stopping = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => stopping.abort());
  console.log("ready");

  for await (const line of createInterface({ input: process.stdin, signal: stopping.signal })) {
    if (stopping.signal.aborted) break;
    await execute(node, line).catch((error) => console.log("error:", quoted(error.message)));
  }
  process.stdin.destroy();
}

Node.open()
  .then((node) => run(node).finally(() => node.close()))
  .catch((error) => {
    console.error(quoted(error.message));
    process.exitCode = 1;
  });
