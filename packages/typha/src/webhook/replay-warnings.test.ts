import assert from "node:assert/strict";
import { test } from "node:test";
import { convertResources } from "@bulrush/convert";
import { applyDefaults, type Resource } from "@bulrush/model";
import type { FlowGap } from "@bulrush/proto/flows";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import { ManualClock } from "@bulrush/testkit";
import * as v from "valibot";
import type { FlowAccess } from "../flows/flow-access.ts";
import { testPipeline } from "../testing/pipeline.ts";
import { type ReplayContext, replayWarnings } from "./replay-warnings.ts";
import { ReviewQueue } from "./review-queue.ts";
import { admissionReview } from "./review.ts";
import { StoredIndex } from "./stored-index.ts";

function object(kind: string, id: string, spec: object): Resource {
  const [name = "", namespace] = id.split("/").reverse();
  const metadata = { name, labels: { name }, ...(namespace && { namespace }) };
  return applyDefaults({ apiVersion: "projectcalico.org/v3", kind, metadata, spec });
}

const DB = { ...testPeer("shop/db"), address: "10.0.0.2" };
const RECORD = testRecord(
  ["shop/web", "bank/secret"].map((id) => testFlow(testPeer(id), DB, { direction: "ingress" })),
);
const DENY = object("NetworkPolicy", "shop/deny", {});
const allow = (source: object, kind = "NetworkPolicy"): Resource =>
  object(kind, "shop/allow", { ingress: [{ action: "Allow", source }], egress: [{ action: "Allow" }] });
const breaks = (from: string, subject = "This change"): string =>
  `${subject} breaks ${from} -> shop/db TCP 80 (1 time, last seen 1970-01-01T00:00:01Z)`;
const BOTH = [breaks("shop/web"), breaks("bank/secret")];

interface Options extends Partial<FlowAccess> {
  readonly stored?: readonly Resource[];
  /** A user may read the namespace of the same name. */
  readonly username?: string;
  readonly decision?: ReplayContext["decision"];
  readonly clock?: ManualClock;
}

function warn(oldObject: Resource | null, written: Resource | null, options: Options = {}): Promise<readonly string[]> {
  const { stored = [], username = "admin", clock = new ManualClock(), decision = { warnings: [] } } = options;
  const { cache } = testPipeline();
  cache.publish({ updates: convertResources([stored, oldObject ?? []].flat()).updates, nowMs: 0 });
  const body = JSON.stringify({ request: { uid: "1", userInfo: { username }, object: written, oldObject } });
  const flows: FlowAccess = {
    query: async () => RECORD,
    canRead: async (user, namespace) => ["admin", namespace].includes(user.username),
    ...options,
  };
  const queue = new ReviewQueue(clock, async () => {});
  const context = { index: new StoredIndex(cache), flows, queue, clock, decision, startMs: clock.monotonicMs() };
  return replayWarnings(v.parse(admissionReview, body).request, context);
}

test("names the connections that a creation, an update or a deletion breaks", async () => {
  assert.deepEqual(await warn(null, DENY), BOTH);
  assert.deepEqual(await warn(null, DENY, { stored: [allow({})] }), []);
  assert.deepEqual(await warn(allow({}), allow({ selector: "app == 'web'" })), [breaks("bank/secret")]);
  assert.deepEqual(await warn(allow({}), null), []);
  assert.deepEqual(await warn(allow({}), null, { stored: [DENY] }), BOTH);
});

test("does not take a global default deny for the whole policy of another namespace", async () => {
  const global = object("GlobalNetworkPolicy", "deny", { types: ["Ingress", "Egress"] });
  const bank = object("NetworkPolicy", "bank/out", { egress: [{ action: "Allow" }] });
  assert.deepEqual(await warn(allow({}), null, { stored: [global, bank] }), BOTH);
  assert.deepEqual(await warn(null, global, { stored: [allow({}), bank] }), []);
  assert.deepEqual(await warn(null, global, { stored: [allow({})] }), [breaks("bank/secret")]);
});

test("checks network sets, tiers and staged policies", async () => {
  const nets = Array.from({ length: 600 }, (_, i) => `fd00::${i}/128`);
  const set = (net: string): Resource => object("NetworkSet", "shop/set", { nets: [...nets, net] });
  assert.deepEqual(
    await warn(set("10.0.0.0/8"), set("11.0.0.0/8"), { stored: [allow({ selector: "has(name)" })] }),
    BOTH,
  );
  assert.deepEqual(await warn(null, allow({ selector: "has(name)" }), { stored: [set("10.0.0.0/8")] }), []);
  const tier = (defaultAction: string): Resource => object("Tier", "t", { order: 1, defaultAction });
  assert.deepEqual(
    await warn(tier("Pass"), tier("Deny"), { stored: [object("NetworkPolicy", "shop/t.p", { tier: "t" })] }),
    BOTH,
  );
  const kind = "StagedNetworkPolicy";
  const expected = ["shop/web", "bank/secret"].map((from) => breaks(from, "Enforcing the staged policies"));
  assert.deepEqual(await warn(null, { ...DENY, kind }), expected);
  assert.deepEqual(await warn(null, { ...DENY, kind }, { stored: [allow({}, kind)] }), []);
  assert.deepEqual(
    await warn(null, object(kind, "shop/allow", { stagedAction: "Delete" }), { stored: [DENY, allow({})] }),
    expected,
  );
});

test("drops the warning that a selector matches nothing if it matches a recorded workload", async () => {
  const unmatched = new Map(Object.entries({ idle: "app == 'db'", typo: "app == 'bd'" }));
  const decision = { warnings: ["idle", "typo", "other"], unmatched };
  assert.deepEqual(await warn(null, allow({}), { decision }), ["typo", "other"]);
  assert.deepEqual(await warn(allow({}), allow({}), { decision, username: "shop" }), ["typo", "other"]);
  assert.deepEqual(await warn(null, allow({}), { decision, username: "bank" }), decision.warnings);
});

test("names only what the requester may read", async () => {
  assert.deepEqual(await warn(null, DENY, { username: "shop" }), [breaks("shop/web"), breaks("bank/*")]);
  assert.deepEqual(await warn(null, DENY, { username: "bank" }), []);
  assert.deepEqual(await warn(null, object("GlobalNetworkPolicy", "g", {}), { username: "shop" }), []);
});

test("answers a right and a wrong guess at a hidden peer's labels or address alike", async () => {
  const query = async () => testRecord(RECORD.flows.slice(1));
  const labeled = (app: string) => ({ namespaceSelector: "all()", selector: `app == '${app}'` });
  const guesses = [labeled("secret"), labeled("other"), { nets: ["10.0.0.9/32"] }, { nets: ["10.0.0.8/32"] }];
  for (const [i, guess] of guesses.entries()) {
    const ofTenant = await warn(null, allow(guess), { query, username: "shop" });
    assert.deepEqual(ofTenant, [breaks("bank/*").replace("breaks", "may break")]);
    assert.deepEqual(await warn(null, allow(guess), { query }), i % 2 === 0 ? [] : [breaks("bank/secret")]);
  }
  const withLog = object("NetworkPolicy", "shop/allow", {
    ingress: [{ action: "Log" }, { action: "Allow", source: labeled("secret") }],
  });
  assert.deepEqual(await warn(allow(labeled("secret")), withLog, { query, username: "shop" }), []);
});

test("says that the record is incomplete, but not for an old gap alone", async () => {
  const gap = (kind: FlowGap["kind"]): Options => ({
    query: async () => ({ ...RECORD, gaps: [{ kind, node: "a", fromMs: 1, toMs: 2, message: "" }] }),
  });
  assert.match((await warn(null, allow({}), gap("no-answer"))).join(), /incomplete/);
  assert.match((await warn(null, DENY, gap("not-recording"))).join(), /incomplete/);
  assert.deepEqual(await warn(null, allow({}), gap("not-recording")), []);
});

test("a namespaced write queries only its namespace, and learns nothing from the gaps of another", async (t) => {
  for (const [written, namespace, isReported] of [
    [allow({}), "shop", true],
    [allow({}), "shop2", false],
    [object("GlobalNetworkPolicy", "g", { ingress: [{ action: "Allow" }] }), "shop2", true],
  ] as const) {
    const gap = { kind: "truncated", namespace, node: "a", fromMs: 1, toMs: 2, message: "" } as const;
    const query = t.mock.fn<FlowAccess["query"]>(async () => ({ ...RECORD, gaps: [gap] }));
    assert.equal(/incomplete/.test((await warn(null, written, { query })).join()), isReported, namespace);
    const own = written.metadata.namespace;
    assert.deepEqual(query.mock.calls[0]?.arguments[0], { verdict: "allow", ...(own && { namespaces: [own] }) });
  }
});

test("asks about at most 16 other namespaces, names the readable peers, and lists five connections", async () => {
  const peers = Array.from({ length: 20 }, (_, i) => testPeer(`ns${i}/web`));
  const asked = new Set<string | undefined>();
  const warnings = await warn(null, DENY, {
    query: async () =>
      testRecord(
        peers.map((peer, i) =>
          testFlow(peer, DB, { direction: "ingress", ...(i !== 1 && { protocol: "udp", answered: 0 }) }),
        ),
      ),
    canRead: async (_, namespace) => asked.add(namespace) && ["shop", "ns1"].includes(namespace ?? ""),
  });
  assert.equal([...asked].filter((namespace) => namespace !== undefined).length, 16);
  assert.deepEqual([warnings.length, warnings[0]], [6, breaks("ns1/web")]);
  assert.match(warnings[1] ?? "", /ns\d+\/\* .* never answered/);
  assert.match(warnings[5] ?? "", /15 more recorded connections/);
});

test("does not take a record that no node contributed to for one without connections", async () => {
  await assert.rejects(warn(null, DENY, { query: async () => ({ ...testRecord([]), nodes: 0 }) }), /No node answered/);
});

test("gives up within 500 ms if the API server does not answer", async () => {
  const clock = new ManualClock();
  const result = assert.rejects(warn(null, DENY, { clock, canRead: () => new Promise(() => {}) }));
  clock.advance(499);
  await result;
});
