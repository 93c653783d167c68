import assert from "node:assert/strict";
import { addCount } from "@bulrush/base";
import {
  type FlowDecision,
  type FlowQuery,
  type FlowRecord,
  peerName,
  type RepeatedFlow,
  type UploadedFlow,
} from "@bulrush/proto/flows";
import { testRandom } from "@bulrush/testkit";
import { createdNamespace, DAY_SECS, flow, lines, ms, pod, type RecordRig } from "./record-rig.ts";
import { DB, DENY, range, type RecordTest, WEB } from "./record-test.ts";

const HOUR_SECS = 3600;
const PODS = [
  { workload: "shop/web", node: "a", ...WEB },
  { workload: "shop/web", node: "b", ...pod("shop/web-2", "10.0.2.3", { node: "b", labels: { version: "v2" } }) },
  { workload: "shop/db", node: "b", ...DB },
  { workload: "blog/web", node: "a", ...pod("blog/web-1", "10.0.1.3") },
];
const allowedBy = (policy: string): FlowDecision => ({ ...DENY, verdict: "allow", policy, rule: 0, by: policy });
const ISOLATED = { ...DENY, by: "isolated", isolatedBy: ["Policy/shop/base", "Policy/blog/db"] };

/** Each kind of decision, with the values of the filters `verdict` and `policy` that select it. */
const DECISIONS: { fields: Partial<UploadedFlow>; verdicts: string[]; policies: string[] }[] = [
  {
    fields: { decision: allowedBy("Policy/shop/db") },
    verdicts: ["allow"],
    policies: ["db", "shop/db", "Policy/shop/db"],
  },
  {
    fields: { decision: allowedBy("Policy/mydb"), loggedBy: "Policy/audit" },
    verdicts: ["allow", "log"],
    policies: ["audit"],
  },
  {
    fields: { decision: allowedBy("open"), staged: ISOLATED },
    verdicts: ["allow", "staged-deny"],
    policies: ["base", "db"],
  },
  { fields: { decision: ISOLATED }, verdicts: ["deny"], policies: ["base", "db"] },
  {
    fields: { decision: DENY, staged: allowedBy("Staged/next") },
    verdicts: ["deny", "staged-allow"],
    policies: ["next"],
  },
];

/** Some connections at one instant, as the oracle knows them. */
interface Event {
  readonly atMs: number;
  readonly count: number;
  readonly node: string;
  /** Equal for the events of one flow of an answer. */
  readonly flow: string;
  /** The values of each filter that select the event. */
  readonly selectedBy: Record<"namespaces" | "workload" | "verdict" | "policy", readonly string[]>;
}

const below = (limit: number): number => Math.floor(testRandom() * limit);
const anyOf = <T>(values: readonly T[]): T => values[below(values.length)] as T;

/** Returns a function that makes one kind of connection at any second. It has one for each replica of its own end. */
function randomConnection(): (second: number) => { event: Event; uploaded: UploadedFlow } {
  const { workload } = anyOf(PODS);
  const far = anyOf([...PODS, { workload: "203.0.113.1", far: { address: "203.0.113.1" } }]);
  const direction = anyOf(["egress", "ingress"] as const);
  const { fields, verdicts, policies } = anyOf(DECISIONS);
  const isAnswered = verdicts.includes("allow") && below(4) > 0;
  const names = direction === "egress" ? [workload, far.workload] : [far.workload, workload];
  const domain = names[1] === "203.0.113.1" ? ["example.com"] : [];
  const selectedBy = {
    namespaces: names.map((name) => name.replace(/\/.*/, "")),
    workload: [...names, ...names.map((name) => name.replace(/.*\//, "")), ...domain],
    verdict: verdicts,
    policy: policies,
  };
  return (second) => {
    const { own, node } = anyOf(PODS.filter((each) => each.workload === workload));
    const count = 1 + below(50);
    const all = { ...fields, count, answered: isAnswered ? count : 0, ...(domain[0] && { domain: domain[0] }) };
    const uploaded = direction === "egress" ? flow(own, far.far, second, all) : flow(far.far, own, second, all);
    const key = [direction, ...names, fields.decision?.by, isAnswered].join();
    return { uploaded, event: { atMs: ms(second), count, node, flow: key, selectedBy } };
  };
}

function randomQuery(nowSecs: number): FlowQuery {
  const randomTime = (): number => ms(nowSecs - below(anyOf([600, 4 * HOUR_SECS, 3 * DAY_SECS, 33 * DAY_SECS])));
  const [sinceMs = 0, untilMs = 0] = [randomTime(), randomTime()].sort((a, b) => a - b);
  return {
    timeline: true,
    ...(below(5) > 0 && { sinceMs }),
    ...(below(2) > 0 && { untilMs }),
    ...(below(4) === 0 && { namespaces: anyOf([["shop"], ["blog"], ["shop", "blog"], ["none"]]) }),
    ...(below(4) === 0 && { workload: anyOf(["web", "shop/web", "db", "blog/db", "203.0.113.1", "example.com"]) }),
    ...(below(4) === 0 && { verdict: anyOf(["allow", "deny", "staged-allow", "staged-deny", "log"] as const) }),
    ...(below(4) === 0 && { policy: anyOf(["db", "shop/db", "Policy/shop/db", "base", "audit", "next", "DB", "%"]) }),
    ...(below(4) === 0 && { node: anyOf(["a", "b"]) }),
    ...(below(4) === 0 && { limit: below(6) }),
  };
}

/** Asserts that the stated period has all of the asked one that is retained, and at most a bucket more at each end. */
function expectPeriod({ fromMs, toMs }: FlowRecord, query: FlowQuery, nowMs: number): void {
  const widestBucketMs = (atMs: number): number => {
    const ageSecs = (nowMs - atMs) / 1000;
    if (ageSecs < 2 * HOUR_SECS) return 300_000;
    return 1000 * (ageSecs < DAY_SECS ? HOUR_SECS : DAY_SECS);
  };
  const sinceMs = Math.max(query.sinceMs ?? 0, ms(0), nowMs - 30_000 * DAY_SECS);
  const untilMs = query.untilMs ?? nowMs;
  if (untilMs <= sinceMs) return;
  assert.ok(fromMs <= sinceMs && sinceMs - fromMs < widestBucketMs(sinceMs), `${fromMs} for ${sinceMs}`);
  assert.ok(toMs >= untilMs && toMs - untilMs < widestBucketMs(untilMs), `${toMs} for ${untilMs}`);
}

/** Compares an answer with the events, which are in ascending order, of the period that it states. */
function expectEvents(record: FlowRecord, query: FlowQuery, events: readonly Event[]): void {
  const { fromMs, toMs, buckets = [] } = record;
  const isSelected = ({ selectedBy }: Event): boolean =>
    Object.entries(selectedBy).every(([filter, values]) => {
      const asked = query[filter as keyof typeof selectedBy];
      return asked === undefined || [asked].flat().some((value) => values.includes(value));
    });
  const selected = events.filter((event) => event.atMs >= fromMs && event.atMs < toMs && isSelected(event));
  const sum = (some: readonly Event[]): number => some.reduce((total, { count }) => total + count, 0);
  const expected = Array.from(
    Map.groupBy(selected, (event) => event.flow),
    ([key, own]) => ({
      key,
      count: sum(own),
      firstMs: own[0]?.atMs,
      lastMs: own.at(-1)?.atMs ?? 0,
      node: own.at(-1)?.node,
      timeline: buckets.map((startMs, i) =>
        sum(own.filter(({ atMs }) => atMs >= startMs && atMs < (buckets[i + 1] ?? toMs))),
      ),
    }),
  )
    .filter(({ node }) => node === (query.node ?? node))
    .sort((a, b) => b.lastMs - a.lastMs);
  const actual = record.flows.map(
    ({ direction, source, destination, decision, answered, count, firstMs, lastMs, node, timeline }) => {
      const key = [direction, peerName(source), peerName(destination), decision.by, answered > 0].join();
      return { key, count, firstMs, lastMs, node, timeline };
    },
  );
  const { limit = Infinity } = query;
  // The limit keeps the flows that were active last, which for a past period may be any of its flows.
  const kept =
    query.untilMs === undefined
      ? expected.slice(0, limit)
      : expected.filter(({ key }) => actual.some((each) => each.key === key));
  const isTruncated = record.gaps.some(({ kind }) => kind === "truncated");
  assert.deepEqual(
    { query, flows: actual, length: actual.length, isTruncated },
    { query, flows: kept, length: Math.min(limit, expected.length), isTruncated: expected.length > limit },
  );
}

/** Uploads as an agent does, with the tickets that it has. Returns the number of accepted repeats. */
async function uploadWithTickets(
  rig: RecordRig,
  node: string,
  all: readonly UploadedFlow[],
  tickets: Map<string, string | null>,
): Promise<number> {
  const keyOf = (each: UploadedFlow): string =>
    JSON.stringify({ ...each, count: 0, answered: each.answered > 0, firstMs: 0, lastMs: 0 });
  const { repeated = [], whole = [] } = Object.groupBy(all, (each) =>
    tickets.get(keyOf(each)) ? "repeated" : "whole",
  );
  const repeats = repeated.map(
    (each): RepeatedFlow => [tickets.get(keyOf(each)) ?? "", each.count, each.firstMs, each.lastMs],
  );
  const receipt = await rig.upload(node, whole, { repeats });
  for (const index of receipt.staleRepeats) tickets.delete(keyOf(repeated[index] as UploadedFlow));
  if (receipt.staleRepeats.length > 0) return uploadWithTickets(rig, node, all, tickets);
  for (const [index, each] of whole.entries()) tickets.set(keyOf(each), receipt.tickets[index] ?? null);
  return repeats.length;
}

/** Registers the tests of counts, labels and coverage over time. */
export function periodSuite(it: RecordTest): void {
  it("every filter and period agrees with a plain list of events, over more than 30 days", async (start) => {
    const rig = await start(0, ...PODS.map(({ update }) => update));
    const connections = range(24).map(randomConnection);
    const tickets = new Map<string, string | null>();
    const events: Event[] = [];
    const seen = new Map<string, number>();
    for (let nowSecs = 0; nowSecs < 33 * DAY_SECS; ) {
      const stepSecs = 20 + below(anyOf([200, 900, 2 * HOUR_SECS, 3 * DAY_SECS]));
      const seconds = new Set(range(20).map(() => nowSecs + 1 + below(stepSecs - 10)));
      const made = [...seconds].sort((a, b) => a - b).map((second) => anyOf(connections)(second));
      nowSecs += stepSecs;
      rig.at(nowSecs);
      for (const [node, own] of Map.groupBy(made, ({ event }) => event.node)) {
        const uploaded = own.map((each) => each.uploaded);
        addCount(seen, "repeats", await uploadWithTickets(rig, node, uploaded, tickets));
      }
      for (const { event } of made) events.push(event);
      if (below(3) > 0) await rig.cleanUp();
      for (const query of range(3).map(() => randomQuery(nowSecs))) {
        const record = await rig.query(query);
        expectPeriod(record, query, ms(nowSecs));
        expectEvents(record, query, events);
        addCount(seen, "flows", record.flows.length);
      }
    }
    assert.ok(seen.get("repeats") && seen.get("flows"), "the test compared something");
  });

  it("a flow that is always active keeps about a hundred buckets", async (start) => {
    const rig = await start(0, WEB.update, DB.update);
    for (const step of range(48)) {
      const calls = range(24).map((i) => flow(WEB.own, DB.far, 7200 * step + 300 * i + 1));
      await rig.at(7200 * (step + 1)).upload("a", calls);
      if (step % 6 === 5) await rig.cleanUp();
    }
    const rows = await rig.sql<{ width: number; buckets: number; total: number }>(
      "SELECT bucket_seconds AS width, count(*) AS buckets, sum(count) AS total FROM flow_counts GROUP BY 1 ORDER BY 1",
    );
    // The test starts and ends at 16:00 UTC.
    assert.deepEqual(rows.map(Object.values), [
      [300, 24, 24],
      [3600, 38, 38 * 12],
      [86_400, 3, 56 * 12],
    ]);
  });

  it("a period has the labels of its own time, open connections, and no attempt that was answered later", async (start) => {
    const rig = await start(0, WEB.update, DB.update);
    await rig.at(305).upload("a", [flow(WEB.own, DB.far, 299, { answered: 0 }), flow(WEB.own, DB.far, 10)]);
    await rig.upload("a", [flow(WEB.own, DB.far, 301, { count: 0 })]);
    rig.at(500, pod("shop/web-1", "10.0.1.2", { labels: { tier: "edge" } }).update);
    await rig.at(910).upload("a", [flow(WEB.own, DB.far, 905, { isOngoing: true })]);
    const bucket = async (index: number): Promise<unknown[]> => {
      const record = await rig.query({ sinceMs: ms(300 * index), untilMs: ms(300 * (index + 1)) });
      return record.flows.map(({ source, count, answered, isOpen }) => [source.labels, count, answered, isOpen]);
    };
    assert.deepEqual(await bucket(0), [[{ app: "web" }, 1, 1, undefined]]);
    assert.deepEqual(await bucket(2), []);
    assert.deepEqual(await bucket(3), [[{ app: "web", tier: "edge" }, 1, 1, true]]);
    assert.deepEqual(lines(await rig.query()), ["shop/web > shop/db:80 2/2"]);
    assert.equal((await rig.sql("SELECT id FROM flows")).length, 1);
  });

  it("a short answer finds a period's flow among many that were idle then", async (start) => {
    const rig = await start(0, WEB.update, DB.update);
    const idle = range(400).flatMap((i) => [10, 610].map((second) => flow(WEB.own, DB.far, second, { port: 100 + i })));
    await rig.at(700).upload("a", [...idle, flow(WEB.own, DB.far, 310)]);
    const record = await rig.query({ sinceMs: ms(300), untilMs: ms(600), limit: 1 });
    assert.deepEqual(lines(record), ["shop/web > shop/db:80 1/1"]);
    assert.ok(record.gaps.every(({ kind }) => kind !== "truncated"));
  });

  it("a late answer cancels an attempt whose rule the agent did not know", async (start) => {
    const rig = await start(0, WEB.update, DB.update);
    await rig.at(10).upload("a", [flow(WEB.own, DB.far, 5, { answered: 0 })]);
    await rig.upload("a", [flow(WEB.own, DB.far, 6, { count: 0, decision: allowedBy("Policy/shop/db") })]);
    assert.deepEqual(lines(await rig.query()), ["shop/web > shop/db:80 1/1"]);
  });

  it("answers without attempts hide no later failure", async (start) => {
    const rig = await start(0, WEB.update, DB.update);
    await rig.at(10).upload("a", [flow(WEB.own, DB.far, 5, { count: 0, answered: 1000 })]);
    await rig.upload("a", [flow(WEB.own, DB.far, 6, { count: 50, answered: 0 })]);
    assert.equal(lines(await rig.query())[0], "shop/web > shop/db:80 0/50");
  });

  it("held repeats move the time of complete counts, and are a gap only once the upload is overdue", async (start) => {
    const rig = await start(0, WEB.update);
    await rig.at(400).upload("a", [flow(WEB.own, { address: "203.0.113.1" }, 395)], { completeMs: ms(150) });
    const { completeMs, flows, gaps } = await rig.at(450).query({ namespaces: ["shop"] });
    assert.deepEqual([completeMs, flows.length, gaps], [ms(150), 1, []]);
    const overdue = await rig.at(600).query({ namespaces: ["shop"] });
    assert.partialDeepStrictEqual(overdue.gaps, [{ node: "a", fromMs: ms(400), toMs: ms(600) }]);
  });

  it("time before the record is a gap only in an explicit period, and an agent reveals a lost record", async (start) => {
    const young = createdNamespace("young", 0);
    const rig = await start(0, pod("shop/web-1", "10.0.1.2", { created: -5 }).update, young);
    await rig.at(100).upload("a", []);
    assert.deepEqual(await rig.coverage("shop"), [100, 100]);
    assert.deepEqual(await rig.coverage("shop", { sinceMs: ms(-DAY_SECS) }), [100, DAY_SECS + 100]);
    assert.deepEqual(await rig.coverage("young", { sinceMs: ms(-DAY_SECS) }), [0, 0]);
    assert.equal((await rig.query()).lostFromMs, undefined);
    await rig.upload("b", [], { storedSinceMs: ms(-5000) });
    const { lostFromMs, recordStartMs, gaps } = await rig.query();
    assert.deepEqual([lostFromMs, recordStartMs, gaps], [ms(-5000), ms(0), []]);
  });
}
