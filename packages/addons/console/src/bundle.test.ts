import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createContext, runInContext } from "node:vm";
import { encodeMessage } from "@bulrush/proto";
import { tempDirectory } from "@bulrush/testkit";
import { buildConsole } from "../build/build-console.ts";
import type { WorkerResponse } from "./graph/messages.ts";

const directory = tempDirectory();

/** Returns an empty snapshot as a length-prefixed frame, in the admin API's format. */
function snapshotBody(): Uint8Array<ArrayBuffer> {
  const frame = encodeMessage({ type: "snapshot-end", sequence: 4, count: 0 });
  const length = Buffer.alloc(4);
  length.writeUInt32BE(frame.length);
  return Uint8Array.from([...length, ...frame]);
}

test("the bundled worker loads a snapshot without Node globals", async () => {
  await buildConsole(directory);
  const posted: WorkerResponse[] = [];
  const loaded = Promise.withResolvers<void>();
  let listener: (event: object) => void = () => assert.fail("the worker registered no message listener");
  const port = {
    postMessage: (message: WorkerResponse) => {
      posted.push(message);
      if (message.type !== "progress") loaded.resolve();
    },
  };
  const browser = {
    addEventListener: (_: string, callback: typeof listener) => (listener = callback),
    fetch: (url: string) => {
      assert.equal(url, "/api/v1/snapshot/felix");
      return Promise.resolve(
        new Response(snapshotBody(), { headers: { "x-bulrush-epoch": "e", "x-bulrush-keys": "0" } }),
      );
    },
    AbortSignal,
    queueMicrotask,
    TextDecoder,
    TextEncoder,
  };
  runInContext(readFileSync(join(directory, "graph-worker.js"), "utf8"), createContext(browser));
  listener({ data: { type: "policies" }, ports: [port] });
  await loaded.promise;
  const last = posted.at(-1);
  assert.equal(last?.type, "result", JSON.stringify(last));
  assert.deepEqual([last.snapshot.epoch, last.snapshot.sequence], ["e", 4]);
});
