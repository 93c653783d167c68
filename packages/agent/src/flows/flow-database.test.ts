import assert from "node:assert/strict";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { type FlowQuery, peerName, type RecordedFlow } from "@bulrush/proto/flows";
import { testPeer } from "@bulrush/proto/testing";
import { tempDirectory } from "@bulrush/testkit";
import { testFlow } from "../testing/flows.ts";
import { queryFlows, saveFlows } from "./flow-database.ts";
import { GapList } from "./gaps.ts";
import { totalsOf } from "./totals.ts";

const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
const START = Date.UTC(2030, 0, 1);
const CAPACITY = 400;
const root = tempDirectory();
const times = <T>(length: number, create: (i: number) => T): T[] => Array.from({ length }, (_, i) => create(i));

function createDatabase() {
  const directory = mkdtempSync(join(root, "db"));
  const at = (nowMs: number) => ({ node: "n1", nowMs, fromMs: START, toMs: nowMs, totals: [], gaps: [] });
  return {
    save(nowMs: number, flows: Partial<RecordedFlow>[], isOngoing = false) {
      const totals = flows.map((fields) => totalsOf(testFlow({ lastMs: nowMs, ...fields }), isOngoing));
      saveFlows(directory, { ...at(nowMs), totals }, CAPACITY);
    },
    query: (nowMs: number, query: FlowQuery = {}) => queryFlows(directory, at(nowMs), query),
  };
}

test("counts recent periods by the minute and old ones by the day, for 30 days", () => {
  const db = createDatabase();
  const now = START + 40 * DAY;
  const hourly = times(40 * 24 - 1, (i) => ({ lastMs: START + i * HOUR, count: 60 }));
  db.save(now, [...hourly, ...times(60, (i) => ({ lastMs: now - HOUR + i * MINUTE }))]);
  for (const spanMs of [5 * MINUTE, HOUR, 7 * HOUR, 7 * DAY])
    assert.equal(db.query(now, { sinceMs: now - spanMs }).flows[0]?.count, spanMs / MINUTE);
  assert.equal(db.query(now, { untilMs: now - 29 * DAY - 1 }).flows[0]?.count, 1440);
  const { flows, fromMs } = db.query(now);
  assert.deepEqual([flows[0]?.count, fromMs], [30 * 1440, now - 30 * DAY]);
});

test("a long connection counts once, and shows in every period in which it was open", () => {
  const db = createDatabase();
  db.save(START, [{}]);
  for (const hours of [1, 2]) db.save(START + hours * HOUR, [{}], true);
  for (const sinceMs of [0, START + 2 * HOUR])
    assert.partialDeepStrictEqual(db.query(START + 2 * HOUR, { sinceMs }).flows, [{ count: 1, answered: 1 }]);
});

test("deletes expired flows, but none because the clock was briefly wrong", () => {
  const db = createDatabase();
  db.save(START, [{ port: 1 }, { port: 2, lastMs: START - 30 * DAY + 1 }]);
  for (const wrongMs of [START + 900 * DAY, 0]) db.save(wrongMs, [{ port: 3 }]);
  db.save(START, []);
  assert.deepEqual(db.query(START).flows, [testFlow({ port: 1, lastMs: START })]);
});

const FLOODS: Record<string, (i: number) => Partial<RecordedFlow>> = {
  "a port scan": (port) => ({ source: testPeer("evil/scan"), port, answered: 0 }),
  "a scan of many namespaces": (port) => ({
    source: testPeer("evil/scan"),
    destination: testPeer(`ns${port % 50}/a`),
    port,
  }),
  "an answered flood from the internet": (i) => ({ source: testPeer(`2001:db8::${i}`) }),
  "a workload with huge labels": (port) => ({
    source: { ...testPeer("evil/a"), labels: { a: "x".repeat(9000) } },
    port,
  }),
};
for (const [name, flood] of Object.entries(FLOODS))
  test(`${name} displaces neither the old nor the new flows of its target`, () => {
    const db = createDatabase();
    db.save(START, [{ source: testPeer("192.0.2.1") }, { source: testPeer("shop/denied"), answered: 0 }]);
    db.save(START + HOUR, times(CAPACITY, flood));
    db.save(START + 2 * HOUR, [{ source: testPeer("shop/new") }]);
    const sources = (query: FlowQuery): string[] =>
      db.query(START + DAY, query).flows.map(({ source }) => peerName(source));
    for (const source of ["192.0.2.1", "shop/denied", "shop/new"]) assert.ok(sources({}).includes(source), source);
    const { flows, gaps } = db.query(START + DAY);
    assert.ok(flows.length <= CAPACITY / 2 && JSON.stringify(flows).length <= (CAPACITY / 2) * 2048);
    assert.partialDeepStrictEqual(gaps[0], { kind: "over-limit", node: "n1", fromMs: START + HOUR });

    assert.ok(sources({ limit: 6 }).includes("shop/denied"));
    assert.ok(db.query(START + DAY, { limit: 6 }).gaps.some(({ kind }) => kind === "truncated"));
    assert.deepEqual(db.query(START + DAY, { namespaces: ["bank"] }).gaps, []);
  });

test("an old port scan does not hide a new denial from the same source", () => {
  const db = createDatabase();
  db.save(
    START,
    times(CAPACITY, (port) => ({ port, answered: 0 })),
  );
  db.save(START + DAY, [{ port: 9999, answered: 0 }]);
  assert.equal(db.query(START + DAY, { namespaces: ["shop"] }).flows[0]?.port, 9999);
});

test("a list of gaps stays small and still covers every gap", () => {
  const all = times(3000, (i) => ({
    kind: "over-limit" as const,
    namespace: `ns${i % 500}`,
    fromMs: i * HOUR,
    toMs: i * HOUR,
    message: "",
  }));
  const kept = new GapList(all).list();
  assert.ok(kept.length < 250);
  for (const { namespace, fromMs } of all)
    assert.ok(
      kept.some((gap) => (gap.namespace ?? namespace) === namespace && gap.fromMs <= fromMs && gap.toMs >= fromMs),
    );
});

const outbound = (from: string, to: string) =>
  ({ direction: "egress", source: testPeer(from), destination: testPeer(to) }) as const;

test("a namespace that crawls and scans the internet keeps recording its other flows, also on a crowded node", () => {
  const db = createDatabase();
  for (const namespace of ["shop", "a", "b", "c"]) {
    const crawl = (i: number) => ({ ...outbound(`${namespace}/crawler`, `2001:db8::${i}`), answered: i % 2 });
    db.save(START, times(CAPACITY, crawl));
  }
  const others = () => db.query(START + DAY, { namespaces: ["a", "b", "c"] }).flows;
  const before = others();
  db.save(START + HOUR, [outbound("shop/crawler", "shop/db"), outbound("shop/pay", "192.0.2.1")]);
  assert.equal(db.query(START + DAY, { sinceMs: START + HOUR }).flows.length, 2);
  assert.deepEqual(others(), before);
});

test("in a full share, a new flow replaces an answered one only after that has been idle for over a week", () => {
  const db = createDatabase();
  db.save(
    START,
    times(CAPACITY, (i) => outbound(`ci/build-${i}`, "ci/cache")),
  );
  const found = [7, 9].map((days) => {
    const nowMs = START + days * DAY;
    db.save(nowMs, [outbound("ci/new", "ci/cache")]);
    return db.query(nowMs, { sinceMs: nowMs }).flows.length;
  });
  assert.deepEqual(found, [0, 1]);
});

test("daily restarts are not reported as one long outage, and each lasting cause keeps its message", () => {
  const restarts = times(30, (i) => ({
    kind: "not-recording" as const,
    fromMs: i * DAY,
    toMs: i * DAY,
    message: "Down",
  }));
  for (const { fromMs, toMs, message } of new GapList(restarts).list())
    assert.equal(message, fromMs === toMs ? "Down" : "Down (at times)");
  const lasting = ["a", "b"].map((message) => ({ kind: "partial" as const, fromMs: 0, toMs: DAY, message }));
  assert.deepEqual(new GapList(lasting).list(), lasting);
});
