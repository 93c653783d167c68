import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { RecordedFlow } from "@bulrush/proto/flows";
import { tempDirectory } from "@bulrush/testkit";
import { runCli, TESTDATA } from "../testing/run-cli.ts";

const SHOP = join(TESTDATA, "shop");
const FLOW = JSON.parse(
  readFileSync(new URL("../../../../../deploy/examples/review-flows.jsonl", import.meta.url), "utf8"),
) as RecordedFlow;
const STAGED = join(tempDirectory(), "staged.yaml");
writeFileSync(
  STAGED,
  "{apiVersion: projectcalico.org/v3, kind: StagedNetworkPolicy, metadata: {name: a, namespace: shop}, spec: {order: 1, egress: [{action: Deny}]}}",
);

function diff(lines: readonly object[], ...options: string[]) {
  const input = lines.map((line) => JSON.stringify(line)).join("\n");
  return runCli(["diff", "--against", SHOP, "-f", STAGED, "--flows", "-", ...options], input);
}

const toOutside = (fields: Partial<RecordedFlow>): RecordedFlow => ({
  ...FLOW,
  direction: "egress",
  destination: { kind: "external", name: "203.0.113.1", address: "203.0.113.1" },
  ...fields,
});

test("diff --flows lists answered connections, then one-way traffic, and ignores a scan", async () => {
  const scan = Array.from({ length: 100 }, (_, i) =>
    toOutside({ protocol: "udp", port: i + 1, count: 1, answered: 0 }),
  );
  const flows = [...scan, toOutside({ protocol: "udp", port: 514, answered: 0 }), FLOW];
  const { code, out } = await diff(flows, "--enforce-staged", "--recorded-only");
  assert.equal(code, 1);
  assert.deepEqual(out.split("\n").slice(0, 4), [
    "This change breaks 2 of 102 recorded connections",
    "breaks  shop/web -> shop/db  TCP 5432  1200 times, last seen 2026-01-08T00:00:00Z",
    "    egress denied by NetworkPolicy/shop/a egress[0] (tier default)",
    "breaks  shop/web -> 203.0.113.1  UDP 514  1200 times, never answered, last seen 2026-01-08T00:00:00Z",
  ]);
  assert.match(out, /^Not counted as broken: 100 .*\nObserved 2026-01-01/m);
  const json = JSON.parse((await diff(flows, "--enforce-staged", "-o", "json")).out) as { replay: { broken: [] } };
  assert.equal(json.replay.broken.length, 2);
});

test("a TCP attempt that never succeeded does not fail the check", async () => {
  const { code, out } = await diff([toOutside({ answered: 0 })], "--enforce-staged", "--recorded-only");
  assert.equal(code, 0);
  assert.match(out, /breaks 0 of 1 .*\nNot counted as broken: 1 TCP connection /);
});

test("diff is incomplete if a file without coverage lost much of the period in a namespace that the change affects", async () => {
  const week = { node: "b", fromMs: FLOW.firstMs, toMs: FLOW.lastMs - 86_400_000, message: "cause" };
  for (const [gap, expected, ...options] of [
    [{ kind: "storage" }, 2],
    [{ kind: "not-recording" }, 2, "--recorded-only"],
    [{ kind: "not-recording" }, 0, "--recorded-only", "--since", "2026-01-07"],
    [{ kind: "not-recording" }, 0, "--recorded-only", "--min-coverage", "10"],
    [{ kind: "lost-events", toMs: FLOW.firstMs + 656 }, 0, "--recorded-only"],
    [{ kind: "over-limit", namespace: "shop" }, 2, "--recorded-only"],
    [{ kind: "over-limit", namespace: "other" }, 0, "--recorded-only"],
    [{ kind: "partial" }, 0, "--recorded-only"],
  ] as const) {
    const { code, out, err } = await diff([FLOW, { gap: { ...week, ...gap } }], ...options);
    assert.equal(code, expected, JSON.stringify([gap, options]));
    assert.equal(/incomplete.*below 95%: 14.2% in namespace shop/is.test(out + err), expected === 2);
  }
});

test("diff judges a record that states its coverage by that number, and states it in every format", async () => {
  const { firstMs: fromMs, lastMs: toMs } = FLOW;
  const gaps = [{ kind: "storage", node: "b", fromMs, toMs, message: "cause" }];
  const record = (shop: number, other: number, fields = {}) => {
    const coverage = Object.entries({ shop, other }).map(([namespace, observedMs]) => ({
      namespace,
      fromMs,
      runningMs: 100,
      observedMs,
    }));
    return [{ fromMs, toMs, nodes: 50, flows: [FLOW], gaps, coverage, ...fields }];
  };
  assert.equal((await diff(record(95, 0), "--recorded-only")).code, 0);
  assert.equal((await diff(record(94, 100), "--recorded-only")).code, 2);
  assert.equal((await diff(record(100, 100, { namespaces: ["other"] }), "--recorded-only")).code, 2);
  assert.equal(
    (await diff(record(100, 100, { gaps: [{ ...gaps[0], kind: "truncated" }] }), "--recorded-only")).code,
    2,
  );
  for (const format of ["text", "markdown"])
    assert.match((await diff(record(98, 98), "-o", format)).out, /Observed 2026-01-01.* coverage 98(?:%|&#37;)/);
});

test("the comment escapes recorded names and keeps its size limit", async () => {
  const flows = Array.from({ length: 500 }, (_, port) => toOutside({ port, domain: "<img>|@team\n# x" }));
  const { out } = await diff(flows, "--enforce-staged", "-o", "markdown");
  assert.match(out, /breaks 500 of 500[^]*Not shown: \d+ more/);
  assert.doesNotMatch(out, /<img|@team|^# x/m);
  assert.ok(Buffer.byteLength(out) <= 60_000);
});

test("diff --live compares without a reachable record, and says so", async () => {
  const env = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: SHOP, MANAGER_ADMINPORT: "1" };
  const { code, out } = await runCli(["diff", "--live", "-f", SHOP], "", env);
  assert.equal(code, 0);
  assert.match(out, /^no flow changes.*\n\nRecorded connections were not checked\n.*localhost:1/);
});

test("diff reports a flow that the manager could not check, and one that may have been in the period", async () => {
  const undated = { count: 0, answered: 0, undated: { count: 5, answered: 5 } };
  for (const fields of [{ unverified: true }, undated])
    assert.match((await diff([{ ...FLOW, ...fields }], "--enforce-staged", "--recorded-only")).out, /breaks 1 of 1/);
});
