import assert from "node:assert/strict";
import { test } from "node:test";
import { applyDefaults, type Resource } from "@bulrush/model";
import type { FlowRecord } from "@bulrush/proto/flows";
import { testFlow, testPeer, testRecord } from "@bulrush/proto/testing";
import { warn as adviceFor, type WarnOptions } from "./testing/warn.ts";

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

/** Returns the warnings that do not come from lint, which name a field. */
async function warn(old: Resource | null, next: Resource | null, options: WarnOptions = {}): Promise<string[]> {
  return (await adviceFor(old, next, { record: RECORD, ...options })).filter((text) => !text.startsWith("spec"));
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

test("reads the network sets of other namespaces and the global ones if a rule can select them", async () => {
  const nets = ["10.0.0.0/8"];
  for (const [set, source] of [
    [object("NetworkSet", "bank/set", { nets }), { namespaceSelector: "all()", selector: "has(name)" }],
    [object("GlobalNetworkSet", "set", { nets }), { namespaceSelector: "global()", selector: "has(name)" }],
  ] as const) {
    assert.deepEqual(await warn(null, allow(source), { stored: [set] }), [], set.kind);
    assert.deepEqual(await warn(null, allow(source)), BOTH, set.kind);
  }
});

test("drops the warning that a selector matches nothing if it matches a recorded workload", async () => {
  const other = { ...object("Pod", "shop/other", {}), apiVersion: "v1", spec: { nodeName: "n" } };
  const stored = [{ ...other, status: { podIP: "10.0.0.7" } }];
  const count = async (app: string, options: WarnOptions): Promise<number> => {
    const written = object("NetworkPolicy", "shop/p", { selector: `app == '${app}'`, ingress: [{ action: "Allow" }] });
    return (await adviceFor(null, written, { stored, ...options })).length;
  };
  const [idle, typo] = [await count("db", { record: RECORD }), await count("bd", { record: RECORD })];
  assert.deepEqual([idle, typo, await count("db", {})], [0, 1, 1]);
});

test("answers a right and a wrong guess at a hidden peer's labels or address alike", async () => {
  const flows = RECORD.flows.slice(1);
  const hidden = { kind: "hidden", name: "", namespace: "bank", address: "" } as const;
  const ofTenant = { record: testRecord(flows.map((flow) => ({ ...flow, source: hidden }))) };
  const labeled = (app: string) => ({ namespaceSelector: "all()", selector: `app == '${app}'` });
  const guesses = [labeled("secret"), labeled("other"), { nets: ["10.0.0.9/32"] }, { nets: ["10.0.0.8/32"] }];
  for (const [i, guess] of guesses.entries()) {
    assert.deepEqual(await warn(null, allow(guess), ofTenant), [breaks("bank/*").replace("breaks", "may break")]);
    const ofAdmin = await warn(null, allow(guess), { record: testRecord(flows) });
    assert.deepEqual(ofAdmin, i % 2 === 0 ? [] : [breaks("bank/secret")]);
  }
  const withLog = object("NetworkPolicy", "shop/allow", {
    ingress: [{ action: "Log" }, { action: "Allow", source: labeled("secret") }],
  });
  assert.deepEqual(await warn(allow(labeled("secret")), withLog, ofTenant), []);
});

test("mentions low coverage, but only of a namespace that the write concerns", async () => {
  const DAY_MS = 86_400_000;
  const covered = (namespace: string, share: number): { record: FlowRecord } => {
    const coverage = [{ namespace, fromMs: 0, runningMs: DAY_MS, observedMs: share * DAY_MS }];
    return { record: { ...RECORD, toMs: DAY_MS, coverage } };
  };
  const global = object("GlobalNetworkPolicy", "g", { ingress: [{ action: "Allow" }] });
  assert.match((await warn(null, allow({}), covered("shop", 0.5))).join(), /incomplete.* 50% in namespace shop/);
  assert.match((await warn(null, global, covered("shop2", 0.5))).join(), /incomplete.* 50% in namespace shop2/);
  assert.deepEqual(await warn(null, allow({}), covered("shop2", 0.5)), []);
  assert.deepEqual(await warn(null, allow({}), covered("shop", 0.999)), []);
});

test("lists five connections, answered ones first, and says if a cluster-wide write is replayed in part", async () => {
  const flows = Array.from({ length: 201 }, (_, i) =>
    testFlow(testPeer(`ns${i}/web`), DB, {
      direction: "ingress",
      ...(i !== 1 && { protocol: "udp", count: 2, answered: 0 }),
    }),
  );
  const warnings = await warn(null, DENY, { record: testRecord(flows) });
  assert.deepEqual([warnings.length, warnings[0]], [6, breaks("ns1/web")]);
  assert.match(warnings[1] ?? "", /never answered/);
  assert.match(warnings[5] ?? "", /196 more recorded connections/);
  const ofGlobal = await warn(null, object("GlobalNetworkPolicy", "g", {}), { record: testRecord(flows) });
  assert.deepEqual(ofGlobal[0], breaks("ns1/web"));
  assert.match(ofGlobal.at(-1) ?? "", /too many namespaces/);
});
