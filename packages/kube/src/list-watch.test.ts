import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { ManualClock } from "@bulrush/testkit";
import { listPages, openWatch } from "./list-watch.ts";
import { KubeTransport } from "./transport.ts";

const SERVICES = { apiVersion: "v1", plural: "services" };
/** Eight objects of 1.5 MB, then small ones. */
const OBJECTS = Array.from({ length: 100 }, (_, i) => `<${i}>`.repeat(i < 8 ? 500_000 : 1));

async function serve(
  t: TestContext,
  respond: (query: URLSearchParams, response: ServerResponse) => string,
): Promise<KubeTransport> {
  const server = createServer(({ url = "" }, response) =>
    response.end(respond(new URL(url, "http://x").searchParams, response)),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  const credentials = { server: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, headers: {} };
  const transport = new KubeTransport({ current: () => Promise.resolve(credentials) }, new ManualClock());
  t.after(() => {
    transport.close();
    server.close();
  });
  return transport;
}

test("list pages shrink for large objects and grow again after them", async (t) => {
  const transport = await serve(t, (query) => {
    const start = Number(query.get("continue"));
    const end = start + Number(query.get("limit"));
    return JSON.stringify({
      metadata: { continue: end < OBJECTS.length ? `${end}` : "" },
      items: OBJECTS.slice(start, end),
    });
  });
  const pages = [];
  for await (const { objects } of listPages(transport, SERVICES, { pageSize: 16, signal: t.signal }))
    pages.push(objects);
  assert.deepEqual(pages.flat(), OBJECTS);
  assert.ok(pages.every((page) => JSON.stringify(page).length <= 8 * 1024 * 1024));
  assert.equal(pages.at(-2)?.length, 16);
});

test("a failed list reports its HTTP status even if the body is not valid gzip", async (t) => {
  for (const body of ["", "Forbidden"]) {
    const transport = await serve(t, (_query, response) => {
      response.writeHead(403, { "content-encoding": "gzip" });
      return body;
    });
    await assert.rejects(listPages(transport, SERVICES, { pageSize: 16, signal: t.signal }).next(), {
      code: "KUBE_UNAUTHORIZED",
    });
  }
});

test("a watch reassembles a burst of events that span many chunks", async (t) => {
  const transport = await serve(t, () =>
    OBJECTS.map((object) => `${JSON.stringify({ type: "ADDED", object })}\n`).join(""),
  );
  const watch = await openWatch(transport, SERVICES, { revision: "1", timeoutSeconds: 1, idleMs: 1, signal: t.signal });
  const batches = [];
  for await (const events of watch) batches.push(events);
  assert.deepEqual(
    batches.flat().map((event) => "object" in event && event.object),
    OBJECTS,
  );
});
