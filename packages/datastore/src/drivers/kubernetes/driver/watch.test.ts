import assert from "node:assert/strict";
import { test } from "node:test";
import { waitFor } from "@bulrush/testkit";
import type { DatastoreDriver, WatchStream } from "../../../api/driver.ts";
import { requestsFor, codeOf, driverFixture, recordEvents, listAll, tier, TIERS } from "../testing/driver-fixture.ts";
import { type FakeApiServer, status } from "../testing/fake-api-server.ts";
import type { StoredObject } from "../testing/fake-objects.ts";

const { signal } = new AbortController();

function watchTiers(driver: DatastoreDriver, revision: string): Promise<WatchStream> {
  return driver.watch({ kind: "Tier", revision, signal });
}

/** Returns the `timeoutSeconds` of each watch on tiers, oldest first. */
function watchTimeouts(server: FakeApiServer): (string | null)[] {
  const watches = server.requests.filter(({ path, query }) => path === TIERS && query.has("watch"));
  return watches.map(({ query }) => query.get("timeoutSeconds"));
}

test("watch() asks the server to end the watch before a proxy's idle timeout of 30 s, even after a bookmark", async (t) => {
  const { server, driver } = await driverFixture(t);
  const next = async (end: () => void): Promise<void> => {
    const seen = recordEvents(await watchTiers(driver, String(server.objects.revision)));
    await waitFor("the watch to open", () => server.watchCount(TIERS) === 1);
    end();
    await waitFor("the watch to end", () => seen.at(-1) === "end" && server.watchCount(TIERS) === 0);
  };
  const endQuiet = (): void => server.endWatches(TIERS);
  const endBookmarked = (): void => {
    server.bookmark(TIERS);
    server.endWatches(TIERS);
  };
  await next(endQuiet);
  await next(endBookmarked);
  await next(endQuiet);
  assert.deepEqual(watchTimeouts(server), ["24", "24", "24"]);
  const { query } = server.requests.findLast(({ path }) => path === TIERS) ?? { query: new URLSearchParams() };
  assert.equal(query.get("allowWatchBookmarks"), "true");
});

test("a watch on a dead connection fails at the idle timeout and can be resumed", async (t) => {
  const { server, driver, clock } = await driverFixture(t);
  const stream = await watchTiers(driver, String(server.objects.revision));
  const seen = recordEvents(stream);
  await waitFor("the watch to open", () => server.watchCount(TIERS) === 1);
  server.put(tier("a"));
  await waitFor("the event", () => seen.length === 1);
  const { revision } = server.objects;
  server.blackHole(TIERS);
  server.put(tier("b"));
  await clock.advance(89_000);
  assert.deepEqual(seen, ["added a"]);
  await clock.advance(1000);
  await waitFor("the watch to end", () => seen.at(-1) === "end");
  assert.deepEqual(seen, ["added a", "error DATASTORE_TIMEOUT", "end"]);
  const next = await watchTiers(driver, String(revision));
  const more = recordEvents(next);
  await waitFor("the missed event", () => more.length === 1);
  assert.deepEqual(more, ["added b"]);
  next.close();
});

test("pooled connections are not reused after a watch idle timeout", async (t) => {
  // With a configured group, no check of the groups shares the pool.
  const { server, driver, clock } = await driverFixture(t, { apiGroup: "crd.projectcalico.org/v1" });
  const used: unknown[] = [];
  server.faults.push((_, { socket }) => {
    used.push(socket);
    return undefined;
  });
  // Open several connections so that some are idle in the pool.
  await Promise.all(Array.from({ length: 4 }, () => driver.probe("Tier", signal)));
  const seen = recordEvents(await watchTiers(driver, String(server.objects.revision)));
  await waitFor("the watch to open", () => server.watchCount(TIERS) === 1);
  server.blackHole(TIERS);
  await clock.advance(90_000);
  await waitFor("the watch to end", () => seen.at(-1) === "end");
  const before = new Set(used.splice(0));
  assert.ok(before.size > 1, "Expected idle connections in the pool");
  const next = await watchTiers(driver, String(server.objects.revision));
  next.close();
  assert.equal(used.length, 1);
  assert.ok(!before.has(used[0]), "A stale connection was reused");
});

test("the idle timeout also applies while waiting for the watch response headers", async (t) => {
  const { server, driver, clock } = await driverFixture(t, { watchIdleTimeoutMs: 20_000 });
  let requested = false;
  server.faults.push(({ query }) => {
    if (!query.has("watch")) return undefined;
    requested = true;
    return true;
  });
  const code = codeOf(watchTiers(driver, String(server.objects.revision)));
  await waitFor("the watch to open", () => requested);
  await clock.advance(20_000);
  assert.equal(await code, "DATASTORE_TIMEOUT");
});

test("one of a kind's two watches times out although the server ends the other on time", async (t) => {
  const { server, driver, clock } = await driverFixture(t, { watchIdleTimeoutMs: 20_000 });
  const [namespaces, accounts] = ["/api/v1/namespaces", "/api/v1/serviceaccounts"];
  const revision = `${server.objects.revision}/${server.objects.revision}`;
  const seen = recordEvents(await driver.watch({ kind: "Profile", revision, signal: t.signal }));
  await waitFor("the watches to open", () => server.watchCount(namespaces) + server.watchCount(accounts) === 2);
  await clock.advance(18_000);
  server.bookmark(namespaces);
  server.endWatches(namespaces);
  await waitFor("the server to end the watch", () => seen.length > 0 && server.watchCount(namespaces) === 0);
  await clock.advance(2000);
  await waitFor("the stream to end", () => seen.at(-1) === "end");
  assert.deepEqual(seen.slice(1), ["error DATASTORE_TIMEOUT", "end"]);
});

test("bookmarks keep a quiet watch open and advance its revision", async (t) => {
  const { server, driver, clock } = await driverFixture(t);
  const stream = await watchTiers(driver, String(server.objects.revision));
  const seen = recordEvents(stream);
  await waitFor("the watch to open", () => server.watchCount(TIERS) === 1);
  for (let i = 1; i <= 5; i++) {
    await clock.advance(60_000);
    server.bookmark(TIERS);
    await waitFor("the bookmark", () => seen.length === i);
  }
  assert.deepEqual(
    seen,
    Array.from({ length: 5 }, () => `bookmark ${server.objects.revision}`),
  );
  stream.close();
  await waitFor("the watch to end", () => seen.at(-1) === "end");
});

test("a connection reset ends a watch without an error", async (t) => {
  const { server, driver } = await driverFixture(t);
  const seen = recordEvents(await watchTiers(driver, String(server.objects.revision)));
  await waitFor("the watch to open", () => server.watchCount(TIERS) === 1);
  server.resetConnections();
  await waitFor("the watch to end", () => seen.length > 0);
  assert.deepEqual(seen, ["end"]);
});

test("a watch delivers buffered events before it ends", async (t) => {
  const { server, driver } = await driverFixture(t);
  const stream = await watchTiers(driver, String(server.objects.revision));
  await waitFor("the watch to open", () => server.watchCount(TIERS) === 1);
  server.put(tier("a"));
  server.endWatches(TIERS);
  await waitFor("the server to end the watch", () => server.watchCount(TIERS) === 0);
  const seen = recordEvents(stream);
  await waitFor("the watch to end", () => seen.at(-1) === "end");
  assert.deepEqual(seen, ["added a", "end"]);
});

const ERRORS: readonly (readonly [title: string, line: string, want: string])[] = [
  [
    "an expired revision",
    '{"type":"ERROR","object":{"kind":"Status","code":410,"reason":"Expired"}}',
    "DATASTORE_EXPIRED",
  ],
  ["a server error", '{"type":"ERROR","object":{"kind":"Status","code":500}}', "DATASTORE_FAILED"],
  ["an error without a status", '{"type":"ERROR","object":null}', "DATASTORE_FAILED"],
  ["invalid JSON", '{"type":', "DATASTORE_MALFORMED"],
  ["a non-object event", "7", "DATASTORE_MALFORMED"],
  ["an unknown type", '{"type":"RENAMED","object":{}}', "DATASTORE_MALFORMED"],
  ["a bookmark without revision", '{"type":"BOOKMARK","object":{}}', "DATASTORE_MALFORMED"],
];

for (const [title, line, want] of ERRORS) {
  test(`a watch delivers earlier events and then fails with ${want} after ${title}`, async (t) => {
    const { server, driver } = await driverFixture(t);
    const seen = recordEvents(await watchTiers(driver, String(server.objects.revision)));
    await waitFor("the watch to open", () => server.watchCount(TIERS) === 1);
    const object = { ...tier("a"), metadata: { name: "a", resourceVersion: "9" } };
    server.sendToWatches(TIERS, `${JSON.stringify({ type: "ADDED", object })}\n${line}\n`);
    await waitFor("the error", () => seen.length >= 2);
    assert.deepEqual(seen.slice(0, 2), ["added a", `error ${want}`]);
  });
}

test("a watch decodes events regardless of chunk boundaries", async (t) => {
  const { server, driver } = await driverFixture(t);
  const seen = recordEvents(await watchTiers(driver, String(server.objects.revision)));
  await waitFor("the watch to open", () => server.watchCount(TIERS) === 1);
  const names = Array.from({ length: 50 }, (_, i) => `é-${i}`);
  const text = names
    .map((name, i) => JSON.stringify({ type: "ADDED", object: { metadata: { name, resourceVersion: `${10 + i}` } } }))
    .join("\n");
  const bytes = Buffer.from(`${text}\n`);
  for (let offset = 0; offset < bytes.length; offset += 37) {
    server.sendToWatches(TIERS, bytes.subarray(offset, offset + 37));
    await new Promise((resolve) => setImmediate(resolve));
  }
  await waitFor("all events", () => seen.length === names.length);
  assert.deepEqual(
    seen,
    names.map((name) => `added ${name}`),
  );
});

test("a watch reports and skips nameless objects, and emits their deletions without an item", async (t) => {
  const { server, driver, problems } = await driverFixture(t);
  const seen = recordEvents(await watchTiers(driver, String(server.objects.revision)));
  await waitFor("the watch to open", () => server.watchCount(TIERS) === 1);
  const events = [
    { type: "ADDED", object: { metadata: { resourceVersion: "7" } } },
    { type: "ADDED", object: 5 },
    { type: "MODIFIED", object: { metadata: { name: "a", resourceVersion: "8" } } },
    { type: "DELETED", object: {} },
  ];
  server.sendToWatches(TIERS, events.map((event) => `${JSON.stringify(event)}\n`).join(""));
  await waitFor("all events", () => seen.length === 3);
  assert.deepEqual(seen, ["bookmark 7", "modified a", "deleted ?"]);
  assert.equal(problems().length, 3);
});

test("consecutive pods without an endpoint produce a single bookmark", async (t) => {
  const { server, driver } = await driverFixture(t);
  const pod = (name: string): StoredObject => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace: "n" },
    spec: {},
  });
  const seen = recordEvents(await driver.watch({ kind: "WorkloadEndpoint", revision: "1", signal }));
  await waitFor("the watch to open", () => server.watchCount("/api/v1/pods") === 1);
  const lines = Array.from({ length: 20 }, (_, i) => {
    const object = { ...pod(`p-${i}`), metadata: { name: `p-${i}`, namespace: "n", resourceVersion: `${i + 2}` } };
    return `${JSON.stringify({ type: "ADDED", object })}\n`;
  });
  server.sendToWatches("/api/v1/pods", lines.join(""));
  await waitFor("the bookmark", () => seen.length === 1);
  assert.deepEqual(seen, ["bookmark 21"]);
});

const HTTP_ERRORS: readonly (readonly [code: number, reason: string, want: string])[] = [
  [410, "Expired", "DATASTORE_EXPIRED"],
  [429, "TooManyRequests", "DATASTORE_TOO_MANY_REQUESTS"],
  [403, "Forbidden", "DATASTORE_UNAUTHORIZED"],
  [404, "NotFound", "DATASTORE_NOT_FOUND"],
  [503, "ServiceUnavailable", "DATASTORE_CONNECTION_REFUSED"],
  [500, "InternalError", "DATASTORE_FAILED"],
];

for (const [code, reason, want] of HTTP_ERRORS) {
  test(`watch() rejects with ${want} when the server responds with ${code}`, async (t) => {
    const { server, driver } = await driverFixture(t);
    server.faults.push((request, response) => {
      if (request.path !== TIERS) return undefined;
      status(response, code, reason, "no");
      return true;
    });
    assert.equal(await codeOf(watchTiers(driver, "1")), want);
  });
}

test("watch() of a kind with two sources closes the first watch when the second is forbidden", async (t) => {
  const { server, driver } = await driverFixture(t);
  server.forbidden.add("watch /api/v1/serviceaccounts");
  const { revision } = await listAll(driver, "Profile");
  assert.equal(await codeOf(driver.watch({ kind: "Profile", revision, signal })), "DATASTORE_UNAUTHORIZED");
  await waitFor("the Namespace watch to close", () => server.watchCount("/api/v1/namespaces") === 0);
});

test("a watch with two sources ends when either ends, and each source resumes from its own revision", async (t) => {
  const { server, driver, clock } = await driverFixture(t);
  const object = (kind: string, name: string): StoredObject => ({
    apiVersion: "v1",
    kind,
    metadata: { name, ...(kind === "ServiceAccount" && { namespace: "n" }) },
  });
  server.put(object("Namespace", "n"));
  const { revision } = await listAll(driver, "Profile");
  const stream = await driver.watch({ kind: "Profile", revision, signal });
  await waitFor("both watches to open", () => server.watchCount("/api/v1/serviceaccounts") === 1);
  server.blackHole("/api/v1/serviceaccounts");
  server.put(object("ServiceAccount", "lost"));
  await clock.advance(60_000);
  server.put(object("Namespace", "m"));
  const [event] = (await stream.next()) ?? [];
  assert.ok(event?.type === "added");
  await clock.advance(30_000);
  const [timeout] = (await stream.next()) ?? [];
  assert.ok(timeout?.type === "error");
  assert.match(String(timeout.error), /The watch of serviceaccounts has stopped responding/);
  assert.equal(await stream.next(), undefined);
  const parts = (event.revision ?? "").split("/");
  assert.deepEqual(parts, [String(server.objects.revision), revision.split("/")[1]]);
  const seen = recordEvents(await driver.watch({ kind: "Profile", revision: event.revision ?? "", signal }));
  await waitFor("the missed event", () => seen.length === 1);
  assert.deepEqual(seen, ["added ksa.n.lost"]);
});

test("a stalled consumer applies backpressure and loses no events", async (t) => {
  const { server, driver, clock } = await driverFixture(t);
  const stream = await watchTiers(driver, String(server.objects.revision));
  await waitFor("the watch to open", () => server.watchCount(TIERS) === 1);
  const filler = "x".repeat(100_000);
  const count = 300;
  for (let i = 0; i < count; i++) {
    const object = { metadata: { name: `t-${i}`, resourceVersion: `${10 + i}`, annotations: { filler } } };
    server.sendToWatches(TIERS, `${JSON.stringify({ type: "ADDED", object })}\n`);
  }
  let [unsent, stablePolls] = [0, 0];
  await waitFor(
    "the server cannot send more",
    () => {
      const current = server.unsentBytes(TIERS);
      stablePolls = current > 0 && current === unsent ? stablePolls + 1 : 0;
      unsent = current;
      return stablePolls > 200;
    },
    { intervalMs: 0 },
  );
  // Time spent waiting for the consumer must not count toward the idle timeout.
  for (let i = 0; i < 5; i++) await clock.advance(100_000);
  const seen = recordEvents(stream);
  await waitFor("all events", () => seen.length === count);
  assert.equal(seen.at(-1), `added t-${count - 1}`);
  stream.close();
});

test("probe() requests a single object and bypasses the rate limiter", async (t) => {
  const { server, driver } = await driverFixture(t, { qps: 0.001, burst: 1 });
  await driver.probe("KubernetesService", signal);
  await driver.probe("KubernetesService", signal);
  assert.deepEqual(requestsFor(server.requests, "/api/v1/services"), ["list limit=1", "list limit=1"]);
});

test("a resourceVersion that is not decimal is reported, and the watch starts from it", async (t) => {
  const { server, driver } = await driverFixture(t);
  const opaque = "a/b@c=";
  server.faults.push(({ path, query }, response) => {
    if (path !== TIERS) return undefined;
    response.end(query.has("watch") ? "" : JSON.stringify({ metadata: { resourceVersion: opaque }, items: [] }));
    return true;
  });
  const { revision } = await listAll(driver, "Tier");
  assert.match(driver.problems()[0]?.message ?? "", /resourceVersion "a\/b@c=" is not a decimal number/);
  (await watchTiers(driver, revision)).close();
  assert.equal(server.requests.at(-1)?.query.get("resourceVersion"), opaque);
});
