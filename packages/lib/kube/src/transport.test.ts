import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { gzipSync } from "node:zlib";
import { ManualClock } from "@bulrush/testkit";
import { KubeTransport } from "./transport.ts";

/** Fetches at most 1,000 bytes from a server that answers only requests that accept gzip. */
async function fetchGzip(t: TestContext, body: Buffer, status = 200): Promise<unknown> {
  const server = createServer(({ headers }, response) => {
    response.writeHead(headers["accept-encoding"] === "gzip" ? status : 406, { "content-encoding": "gzip" }).end(body);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const credentials = { server: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, headers: {} };
  const transport = new KubeTransport({ current: () => Promise.resolve(credentials) }, new ManualClock());
  t.after(() => {
    transport.close();
    server.close();
  });
  return transport.fetchBounded({ op: "List pods", path: "/" }, 1000);
}

test("fetchBounded() decompresses a response and returns its uncompressed size", async (t) => {
  assert.partialDeepStrictEqual(await fetchGzip(t, gzipSync('{"a":1}')), { value: { a: 1 }, bytes: 7 });
});

test("fetchBounded() reads the message of a compressed error response", async (t) => {
  await assert.rejects(fetchGzip(t, gzipSync('{"kind":"Status","message":"etcd is down"}'), 500), /etcd is down/);
});

test("fetchBounded() limits the uncompressed size, even if the gzip trailer understates it", async (t) => {
  const bomb = gzipSync(" ".repeat(100_000));
  await assert.rejects(fetchGzip(t, bomb), { code: "KUBE_RESPONSE_TOO_LARGE" });
  await assert.rejects(fetchGzip(t, Buffer.concat([bomb, gzipSync("1")])), { code: "KUBE_RESPONSE_TOO_LARGE" });
});

test("fetchBounded() rejects an empty or truncated gzip body", async (t) => {
  for (const length of [0, 3, 15])
    await assert.rejects(fetchGzip(t, gzipSync('{"a":1}').subarray(0, length)), { code: "KUBE_MALFORMED" });
});
