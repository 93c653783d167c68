import assert from "node:assert/strict";
import { Readable, Writable } from "node:stream";
import { test } from "node:test";
import { streamOutput } from "./cli/stream-output.ts";
import { main } from "./main.ts";

/** Returns an output whose reader has closed the pipe. */
function closed() {
  const error = Object.assign(new Error("broken pipe"), { code: "EPIPE" });
  return streamOutput(new Writable({ write: (_chunk, _encoding, done) => done(error) }), {
    terminal: false,
    colors: false,
  });
}

for (const [argv, input, code] of [
  [["status", "--admin", "http://127.0.0.1:1"], "", 1],
  [["validate", "-f", "-"], "{apiVersion: networking.k8s.io/v1, kind: NetworkPolcy, metadata: {name: p}}", 1],
  [["version"], "", 0],
] as const)
  test(`${argv[0]} exits with ${code} although the reader has closed the pipe`, { timeout: 60_000 }, async () => {
    const stdin = Readable.from([Buffer.from(input)]);
    assert.equal(await main(argv, { out: closed(), err: closed(), stdin, env: {} }), code);
  });
