import assert from "node:assert/strict";
import { after, test } from "node:test";
import { status } from "@grpc/grpc-js";
import type { DatastoreKind } from "@bulrush/model";
import { ManualClock } from "@bulrush/testkit";
import type { ListPage, WatchEvent } from "../../api/driver.ts";
import { datastoreCodeOf } from "../../api/errors.ts";
import { ALL_WATCHES, type Event, EVENT_DELETE } from "./client/messages.ts";
import { EtcdDriver } from "./etcd-driver.ts";
import { parseEtcdRevision } from "./revision.ts";
import { CLUSTER_ID, header, ScriptedEtcd, type ScriptedWatch, type Script } from "./testing/scripted-etcd.ts";

const NEVER = new AbortController().signal;
const IDLE_MS = 30_000;
const RESPONSE_TIMEOUT_MS = 10_000;

interface Fixture {
  readonly etcd: ScriptedEtcd;
  readonly driver: EtcdDriver;
  readonly clock: ManualClock;
}

const fixtures: Fixture[] = [];

async function createFixture(script: Script = {}): Promise<Fixture> {
  const etcd = await ScriptedEtcd.start({ onRange: () => ({ header: header(100) }), ...script });
  const clock = new ManualClock();
  const driver = new EtcdDriver({ type: "etcdv3", endpoints: [etcd.endpoint] }, { clock, random: () => 0 });
  const fixture = { etcd, driver, clock };
  fixtures.push(fixture);
  return fixture;
}

after(async () => {
  for (const { etcd, driver } of fixtures) {
    await driver.close();
    etcd.stop();
  }
});

/** Opens a watch on a server at revision 100 and returns the client and server ends of the stream. */
async function openWatch(
  { etcd, driver }: Fixture,
  revision = `100@${CLUSTER_ID.toString(16)}`,
): Promise<{ readonly stream: Awaited<ReturnType<EtcdDriver["watch"]>>; readonly server: ScriptedWatch }> {
  const index = etcd.watches.length;
  const opening = driver.watch({ kind: "Tier", revision, signal: NEVER });
  const server = await etcd.watch(index);
  server.send({ created: true, header: header(100) });
  return { stream: await opening, server };
}

function put(name: string, mod_revision: number, create_revision: number = mod_revision): Event {
  const value = JSON.stringify({ kind: "Tier", apiVersion: "projectcalico.org/v3", metadata: { name }, spec: {} });
  const key = Buffer.from(`/calico/resources/v3/projectcalico.org/tiers/${name}`);
  return {
    type: 0,
    kv: {
      key,
      value: Buffer.from(value),
      mod_revision: BigInt(mod_revision),
      create_revision: BigInt(create_revision),
    },
  };
}

function deletion(name: string, mod_revision: number): Event {
  const key = Buffer.from(`/calico/resources/v3/projectcalico.org/tiers/${name}`);
  return {
    type: EVENT_DELETE,
    kv: { key, value: Buffer.alloc(0), mod_revision: BigInt(mod_revision), create_revision: 0n },
  };
}

function formatEvents(events: readonly WatchEvent[] | undefined): string {
  return (events ?? [])
    .map((event) => {
      if (event.type === "error") return `error ${datastoreCodeOf(event.error)}`;
      const parsed = parseEtcdRevision(event.revision ?? "");
      assert.equal(parsed.clusterId, CLUSTER_ID);
      return event.type === "bookmark"
        ? `bookmark ${parsed.revision}`
        : `${event.type} ${event.item?.name}@${parsed.revision}`;
    })
    .join(", ");
}

test("watch() starts after its revision and enables fragments and progress notifications", async () => {
  const { server, stream } = await openWatch(await createFixture());
  const { create_request } = server.requests[0] ?? {};
  assert.equal(create_request?.start_revision, 101n);
  assert.equal(create_request?.progress_notify, true);
  assert.equal(create_request?.fragment, true);
  assert.equal(create_request?.key.toString(), "/calico/resources/v3/projectcalico.org/tiers/");
  stream.close();
});

test("next() returns added, modified and deleted events in order", async () => {
  const { server, stream } = await openWatch(await createFixture());
  server.send({ header: header(104), events: [put("a", 101), put("b", 102, 50), deletion("a", 104)] });
  assert.equal(formatEvents(await stream.next()), "added a@101, modified b@102, deleted a@104");
  stream.close();
  assert.equal(await stream.next(), undefined);
});

test("next() returns all events of a revision together when the response is fragmented", async () => {
  const { server, stream } = await openWatch(await createFixture());
  const responseHeader = header(103);
  server.send({ header: responseHeader, fragment: true, events: [put("a", 101), put("b", 102)] });
  server.send({ header: responseHeader, fragment: true, events: [put("c", 102)] });
  server.send({ header: responseHeader, fragment: true, events: [put("d", 102), put("e", 103)] });
  server.send({ header: responseHeader, events: [put("f", 103)] });
  assert.equal(formatEvents(await stream.next()), "added a@101");
  assert.equal(formatEvents(await stream.next()), "added b@102, added c@102, added d@102");
  assert.equal(formatEvents(await stream.next()), "added e@103, added f@103");
  stream.close();
});

test("next() drops an incomplete revision when the stream ends between fragments", async () => {
  const { server, stream } = await openWatch(await createFixture());
  server.send({ header: header(103), fragment: true, events: [put("a", 101), put("b", 102)] });
  assert.equal(formatEvents(await stream.next()), "added a@101");
  server.end();
  assert.equal(await stream.next(), undefined);
});

test("next() returns a bookmark when all events have invalid keys", async () => {
  const { server, stream } = await openWatch(await createFixture());
  server.send({ header: header(105), events: [put("a/b", 104)] });
  assert.equal(formatEvents(await stream.next()), "bookmark 104");
  stream.close();
});

test("next() converts a periodic progress notification to a bookmark", async () => {
  const { server, stream } = await openWatch(await createFixture({ version: "3.4.1" }));
  server.send({ header: header(200) });
  assert.equal(formatEvents(await stream.next()), "bookmark 200");
  stream.close();
});

// Before 3.4.25 and 3.5.8, etcd could send a progress response ahead of earlier events.
for (const [version, isTrusted] of [
  ["3.4.24", false],
  ["3.4.25", true],
  ["3.5.7", false],
  ["3.5.8", true],
  ["3.6.0", true],
  ["garbage", false],
] as const) {
  test(`next() requests progress when idle and ${isTrusted ? "trusts" : "ignores"} the revision from etcd ${version}`, async () => {
    const fixture = await createFixture({ version });
    const { server, stream } = await openWatch(fixture);
    const next = stream.next();
    await fixture.clock.advance(IDLE_MS);
    await server.received(2);
    assert.deepEqual(server.requests[1]?.progress_request, {});
    server.send({ header: header(150), watch_id: ALL_WATCHES });
    assert.equal(formatEvents(await next), isTrusted ? "bookmark 150" : "bookmark 100");
    stream.close();
  });
}

test("next() fails a half-open watch, and the next watch uses a new connection", async () => {
  let revision = 100;
  const fixture = await createFixture({ onRange: () => ({ header: header(revision) }) });
  const { stream, server: hung } = await openWatch(fixture);
  const next = stream.next();
  // Simulate a write that the watch does not deliver.
  revision = 101;
  await fixture.clock.advance(IDLE_MS + RESPONSE_TIMEOUT_MS);
  // Only the second progress request is known to follow the write.
  await hung.received(3);
  await fixture.clock.advance(RESPONSE_TIMEOUT_MS);
  assert.equal(formatEvents(await next), "error DATASTORE_TIMEOUT");
  assert.equal(await stream.next(), undefined);
  // The second watch opens immediately. The driver backs off only when it fails to list or to create a watch.
  const { stream: second, server } = await openWatch(fixture);
  server.send({ header: header(101), events: [put("a", 101)] });
  assert.equal(formatEvents(await second.next()), "added a@101");
  second.close();
});

/** Opens a watch after a write, and leaves it idle until it has sent its progress request and the ping. */
async function idleWatch(fixture: Fixture) {
  const index = fixture.etcd.watches.length;
  const opening = fixture.driver.watch({ kind: "Tier", revision: `100@${CLUSTER_ID.toString(16)}`, signal: NEVER });
  const server = await fixture.etcd.watch(index);
  server.send({ created: true, header: header(101) });
  const stream = await opening;
  const next = stream.next();
  await fixture.clock.advance(IDLE_MS);
  await server.received(3);
  return { stream, server, next };
}

test("next() keeps a watch behind a proxy that ignores progress requests", async () => {
  const { stream, server, next } = await idleWatch(await createFixture());
  server.send({ created: true, canceled: true, watch_id: ALL_WATCHES });
  assert.equal(formatEvents(await next), "bookmark 100");
  server.send({ header: header(102), events: [put("a", 102)] });
  assert.equal(formatEvents(await stream.next()), "added a@102");
  stream.close();
});

test("next() fails a watch behind a proxy that has lost etcd", async () => {
  let isDown = false;
  const unavailable = { code: status.UNAVAILABLE, details: "connection refused" };
  const { server, next } = await idleWatch(
    await createFixture({ onRange: () => (isDown ? unavailable : { header: header(101) }) }),
  );
  isDown = true;
  server.send({ created: true, canceled: true, watch_id: ALL_WATCHES });
  assert.equal(formatEvents(await next), "error DATASTORE_TIMEOUT");
});

test("next() requires progress from a member that has sent it before", async () => {
  const fixture = await createFixture();
  const { stream, server, next } = await idleWatch(fixture);
  server.send({ header: header(101), watch_id: ALL_WATCHES });
  assert.equal(formatEvents(await next), "bookmark 101");
  const hung = stream.next();
  await fixture.clock.advance(IDLE_MS);
  await server.received(4);
  await fixture.clock.advance(RESPONSE_TIMEOUT_MS);
  assert.equal(formatEvents(await hung), "error DATASTORE_TIMEOUT");
  assert.equal(server.requests.length, 4);
});

// etcd ignores progress requests until the first write after the list.
test("next() tolerates a missing progress response if nothing was written since the list", async () => {
  const fixture = await createFixture();
  const { stream, server } = await openWatch(fixture);
  const next = stream.next();
  await fixture.clock.advance(IDLE_MS + RESPONSE_TIMEOUT_MS);
  // The watch reports that it is alive after confirming that the revision has not changed.
  assert.equal(formatEvents(await next), "bookmark 100");
  server.send({ header: header(101), events: [put("a", 101)] });
  assert.equal(formatEvents(await stream.next()), "added a@101");
  stream.close();
});

test("next() does not take an expired token for a dead connection", async () => {
  let refusals = 0;
  const expired = { code: status.UNAUTHENTICATED, details: "etcdserver: invalid auth token" };
  const fixture = await createFixture({ onRange: () => (refusals-- > 0 ? expired : { header: header(100) }) });
  const { stream } = await openWatch(fixture);
  const next = stream.next();
  refusals = 1;
  await fixture.clock.advance(IDLE_MS + RESPONSE_TIMEOUT_MS);
  assert.equal(formatEvents(await next), "bookmark 100");
  stream.close();
});

test("next() does not time out when another kind is written after a long silence", async () => {
  let revision = 100;
  const fixture = await createFixture({ onRange: () => ({ header: header(revision) }) });
  const { stream, server } = await openWatch(fixture);
  const idle = stream.next();
  await fixture.clock.advance(IDLE_MS + RESPONSE_TIMEOUT_MS);
  assert.equal(formatEvents(await idle), "bookmark 100");
  const next = stream.next();
  await fixture.clock.advance(IDLE_MS);
  await server.received(3);
  // The write follows the last progress request, which etcd has ignored.
  revision = 101;
  await fixture.clock.advance(RESPONSE_TIMEOUT_MS);
  void server.received(4).then(() => server.send({ header: header(101), watch_id: ALL_WATCHES }));
  assert.equal(formatEvents(await next), "bookmark 101");
  stream.close();
});

test("next() does not count the time between calls toward the idle timeout", async () => {
  const fixture = await createFixture();
  const { stream, server } = await openWatch(fixture);
  await fixture.clock.advance(10 * IDLE_MS);
  server.send({ header: header(101), events: [put("a", 101)] });
  assert.equal(formatEvents(await stream.next()), "added a@101");
  assert.equal(server.requests.length, 1);
  stream.close();
});

test("watch() times out when the server does not respond", async () => {
  const fixture = await createFixture();
  const opening = fixture.driver.watch({ kind: "Tier", revision: "100", signal: NEVER });
  await fixture.etcd.watch(0);
  await Promise.all([
    assert.rejects(opening, (error) => datastoreCodeOf(error) === "DATASTORE_TIMEOUT"),
    fixture.clock.advance(RESPONSE_TIMEOUT_MS),
  ]);
});

/** Watch cancellation responses and their expected error codes. */
const CANCELLATIONS: readonly (readonly [string, Parameters<ScriptedWatch["send"]>[0], string])[] = [
  ["after compaction", { canceled: true, compact_revision: 120n }, "DATASTORE_EXPIRED"],
  [
    "for lack of permission",
    { canceled: true, cancel_reason: "rpc error: etcdserver: permission denied" },
    "DATASTORE_UNAUTHORIZED",
  ],
  ["for an unknown reason", { canceled: true, cancel_reason: "garbage" }, "DATASTORE_FAILED"],
];

for (const [name, response, code] of CANCELLATIONS) {
  test(`next() returns ${code} when the server cancels the watch ${name}`, async () => {
    const { server, stream } = await openWatch(await createFixture());
    server.send({ header: header(130), ...response });
    assert.equal(formatEvents(await stream.next()), `error ${code}`);
    assert.equal(await stream.next(), undefined);
  });

  test(`watch() rejects with ${code} when the server cancels the watch ${name}`, async () => {
    const fixture = await createFixture();
    const opening = fixture.driver.watch({ kind: "Tier", revision: "100", signal: NEVER });
    (await fixture.etcd.watch(0)).send({ created: true, header: header(130), ...response });
    await assert.rejects(opening, (error) => datastoreCodeOf(error) === code);
  });
}

test("watch() rejects when the cluster ID changed since the list, even at a higher revision", async () => {
  const fixture = await createFixture();
  let revision = "";
  for await (const page of fixture.driver.list({ kind: "Tier", signal: NEVER })) ({ revision } = page);
  assert.equal(revision, `100@${CLUSTER_ID.toString(16)}`);
  const opening = fixture.driver.watch({ kind: "Tier", revision, signal: NEVER });
  (await fixture.etcd.watch(0)).send({ created: true, header: header(200, 7n) });
  await assert.rejects(opening, (error) => datastoreCodeOf(error) === "DATASTORE_EXPIRED");
});

test("full lists run one at a time, but a single-item list does not wait", async () => {
  const requestedKeys: string[] = [];
  const { driver } = await createFixture({
    onRange: ({ key }) => {
      requestedKeys.push(key.toString("utf8").split("/").slice(5).join("/"));
      return { header: header(100) };
    },
  });
  const list = (kind: DatastoreKind, name?: string): AsyncIterator<ListPage> =>
    driver.list({ kind, signal: NEVER, ...(name !== undefined && { name }) })[Symbol.asyncIterator]();
  const first = list("Tier");
  assert.equal((await first.next()).done, false);
  // The first list is still in progress.
  const second = list("IPPool");
  const waiting = second.next();
  await list("BGPPeer", "p").next();
  assert.deepEqual(requestedKeys, ["tiers/", "bgppeers/p"]);
  assert.equal((await first.next()).done, true);
  await waiting;
  assert.deepEqual(requestedKeys, ["tiers/", "bgppeers/p", "ippools/"]);
  // A list request that is abandoned before its last page must not block the next list request.
  await second.return?.();
  assert.equal((await list("GlobalNetworkSet").next()).done, false);
});

test("watch() rejects a revision that a restored cluster has not reached", async () => {
  const fixture = await createFixture();
  const opening = fixture.driver.watch({ kind: "Tier", revision: "500", signal: NEVER });
  (await fixture.etcd.watch(0)).send({ created: true, header: header(100) });
  await assert.rejects(opening, (error) => datastoreCodeOf(error) === "DATASTORE_REVISION_TOO_LARGE");
});

test("watch() succeeds on a member that lags behind the cluster", async () => {
  const fixture = await createFixture({ onRange: () => ({ header: header(500) }) });
  const opening = fixture.driver.watch({ kind: "Tier", revision: "500", signal: NEVER });
  (await fixture.etcd.watch(0)).send({ created: true, header: header(100) });
  (await opening).close();
});

test("aborting the signal ends a pending next()", async () => {
  const fixture = await createFixture();
  const abort = new AbortController();
  const opening = fixture.driver.watch({ kind: "Tier", revision: "100", signal: abort.signal });
  (await fixture.etcd.watch(0)).send({ created: true, header: header(100, CLUSTER_ID) });
  const stream = await opening;
  const next = stream.next();
  abort.abort(new Error("Stopped"));
  assert.equal(await next, undefined);
});
