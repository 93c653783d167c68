import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { type Clock, systemClock } from "@bulrush/base";
import { ManualClock } from "@bulrush/testkit";
import { listPages, type ObjectPage, openWatch } from "./list-watch.ts";
import { KubeTransport } from "./transport.ts";

const SERVICES = { apiVersion: "v1", plural: "services" };
/** Eight objects of 1.5 MB, then small ones. */
const OBJECTS = Array.from({ length: 100 }, (_, i) => `<${i}>`.repeat(i < 8 ? 500_000 : 1));

async function serve(
  t: TestContext,
  respond: (query: URLSearchParams, response: ServerResponse) => string | undefined,
  clock: Clock = new ManualClock(),
): Promise<KubeTransport> {
  const server = createServer(({ url = "" }, response) => {
    const body = respond(new URL(url, "http://x").searchParams, response);
    if (body !== undefined) response.end(body);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const credentials = { server: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, headers: {} };
  const transport = new KubeTransport({ current: () => Promise.resolve(credentials) }, clock);
  t.after(() => {
    transport.close();
    server.close();
  });
  return transport;
}

/** Returns the list response that a query asks for. */
function listOf(objects: readonly unknown[], query: URLSearchParams): string {
  const start = Number(query.get("continue"));
  const end = start + Number(query.get("limit"));
  const metadata = { resourceVersion: "7", continue: end < objects.length ? `${end}` : "" };
  return JSON.stringify({ metadata, items: objects.slice(start, end) });
}

test("list pages shrink for large objects and grow again after them", async (t) => {
  const transport = await serve(t, (query) => listOf(OBJECTS, query));
  const pages = [];
  for await (const { objects } of listPages(transport, SERVICES, { pageSize: 16, signal: t.signal }))
    pages.push(objects);
  assert.deepEqual(pages.flat(), OBJECTS);
  assert.ok(pages.every((page) => JSON.stringify(page).length <= 8 * 1024 * 1024));
  assert.equal(pages.at(-2)?.length, 16);
});

test("list requests grow to 5 MiB, are repeated if they exceed 8 MiB, and are yielded in small pages", async (t) => {
  // Each of the first 3,000 objects takes 4 KiB in a response, and each of the others four times as much.
  const objects = Array.from({ length: 4600 }, (_, i) => `${i}`.padEnd((i < 3000 ? 4096 : 16_384) - 3));
  const limits: number[] = [];
  const transport = await serve(t, (query) => {
    limits.push(Number(query.get("limit")));
    return listOf(objects, query);
  });
  const pages: ObjectPage[] = [];
  for await (const page of listPages(transport, SERVICES, { signal: t.signal })) pages.push(page);
  assert.deepEqual(limits.slice(0, 5), [500, 1000, 1280, 1280, 320]);
  assert.deepEqual(
    pages.flatMap((page) => page.objects),
    objects,
  );
  assert.ok(pages.every((page) => page.objects.length <= 100));
  assert.deepEqual(
    pages.map(({ revision }) => revision),
    pages.map((_, i) => (i === pages.length - 1 ? "7" : "")),
  );
});

test("a list requests the next response before the caller asks, and cancels it if the caller stops", async (t) => {
  const second = Promise.withResolvers<ServerResponse>();
  const transport = await serve(t, (query, response) => {
    if (!query.has("continue")) return listOf([1, 2], query);
    second.resolve(response);
    return undefined;
  });
  const pages = listPages(transport, SERVICES, { pageSize: 1, signal: t.signal });
  await pages.next();
  const closed = once(await second.promise, "close");
  await pages.return(undefined);
  await closed;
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

test("a list repeats only the page that got HTTP 429 with Retry-After", async (t) => {
  const tokens: (string | null)[] = [];
  const respond = (query: URLSearchParams, response: ServerResponse) => {
    if (tokens.push(query.get("continue")) === 2) response.writeHead(429, { "retry-after": "1" });
    return listOf(["a", "b", "c"], query);
  };
  const clock = systemClock();
  const skippingPauses: Clock = { ...clock, after: (ms, action) => clock.after(ms === 1000 ? 0 : ms, action) };
  const transport = await serve(t, respond, skippingPauses);
  const pages: ObjectPage[] = [];
  for await (const page of listPages(transport, SERVICES, { pageSize: 1, signal: t.signal })) pages.push(page);
  assert.deepEqual(
    pages.flatMap(({ objects }) => objects),
    ["a", "b", "c"],
  );
  assert.deepEqual(tokens, [null, "1", "1", "2"]);
});
