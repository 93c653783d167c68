import assert from "node:assert/strict";
import { test } from "node:test";
import type { KindReport } from "@bulrush/datastore";
import { createMetrics } from "@bulrush/runtime";
import { registerKindMetrics } from "./kind-metrics.ts";
import { formatKindProblems } from "./kind-status.ts";

const NOON_MS = Date.UTC(2026, 10, 30, 12);
const HEALTHY: KindReport = { kind: "Node", status: "in-sync", upstreamAgeMs: 5, keys: 3 };
const FORBIDDEN: KindReport = {
  kind: "NetworkPolicy",
  status: "resync",
  reason: "Cannot list: forbidden",
  code: "DATASTORE_UNAUTHORIZED",
  sinceMs: NOON_MS + 1000,
  upstreamAgeMs: undefined,
  keys: 0,
};
const missing = (kind: KindReport["kind"], sinceMs: number): KindReport => ({
  kind,
  status: "in-sync",
  reason: `The server has no ${kind}`,
  code: "DATASTORE_NOT_FOUND",
  sinceMs,
  upstreamAgeMs: 5,
  keys: 0,
});
const INVALID: KindReport = {
  ...HEALTHY,
  kind: "Tier",
  invalid: {
    items: 2,
    sinceMs: NOON_MS + 2000,
    oldest: { severity: "error", message: "must be a number", kind: "Tier", name: "ops", path: ["spec", "order"] },
  },
};
const ONE_INVALID: KindReport = {
  ...INVALID,
  invalid: { ...(INVALID.invalid as NonNullable<KindReport["invalid"]>), items: 1 },
};

const ROWS: readonly (readonly [reports: readonly KindReport[], expected: string])[] = [
  [[HEALTHY], ""],
  [
    [missing("BGPPeer", NOON_MS), FORBIDDEN],
    "NetworkPolicy is not in sync: Cannot list: forbidden (DATASTORE_UNAUTHORIZED, since 2026-11-30T12:00:01Z); " +
      "BGPPeer: The server has no BGPPeer (DATASTORE_NOT_FOUND, since 2026-11-30T12:00:00Z)",
  ],
  [
    [missing("BGPPeer", NOON_MS + 9000), HEALTHY, missing("BGPFilter", NOON_MS), missing("IPPool", NOON_MS + 9000)],
    "BGPPeer, BGPFilter and IPPool: The server has no BGPPeer, and similar errors " +
      "(DATASTORE_NOT_FOUND, since 2026-11-30T12:00:00Z)",
  ],
  [
    [{ ...HEALTHY, status: "wait-for-ready", reason: "Not listed yet", sinceMs: NOON_MS }],
    "Node is not in sync: Not listed yet (since 2026-11-30T12:00:00Z)",
  ],
  [
    [INVALID],
    "2 invalid Tier objects (since 2026-11-30T12:00:02Z), the oldest: Tier ops: spec.order: must be a number",
  ],
  [[ONE_INVALID], "1 invalid Tier object (since 2026-11-30T12:00:02Z): Tier ops: spec.order: must be a number"],
];

for (const [reports, expected] of ROWS) {
  test(`formatKindProblems() of ${reports.map(({ kind }) => kind).join(", ")} returns ${JSON.stringify(expected.slice(0, 60))}`, () => {
    assert.equal(formatKindProblems(reports), expected);
  });
}

test("formatKindProblems() truncates a long reason", () => {
  assert.ok(formatKindProblems([{ ...FORBIDDEN, reason: "x".repeat(100_000) }]).length < 400);
});

test("registerKindMetrics() exports timestamps only for degraded kinds and invalid objects", async () => {
  const metrics = createMetrics();
  const kinds = [HEALTHY, FORBIDDEN, { ...INVALID, isStale: true as const }];
  const problem = { severity: "error", message: "m", kind: "Tier", name: "ops" } as const;
  const backlog = { kind: "NetworkSet", namespace: "guest", events: 7, revision: "5", ageMs: 0 } as const;
  registerKindMetrics(metrics, [
    { type: "felix", kinds: () => kinds, backlogs: () => [backlog], problems: () => [problem, problem] },
  ]);
  const lines = async (): Promise<string[]> =>
    (await metrics.text()).split("\n").filter((line) => !line.startsWith("#"));
  const scrape = await lines();
  for (const line of [
    'bulrush_typha_kind_in_sync{syncer="felix",kind="Node"} 1',
    'bulrush_typha_kind_stale{syncer="felix",kind="Node"} 0',
    'bulrush_typha_kind_stale{syncer="felix",kind="Tier"} 1',
    'bulrush_typha_held_updates{kind="NetworkSet",namespace="guest"} 7',
    'bulrush_typha_kind_keys{syncer="felix",kind="Node"} 3',
    'bulrush_typha_kind_in_sync{syncer="felix",kind="NetworkPolicy"} 0',
    `bulrush_typha_kind_degraded_since_timestamp_seconds{syncer="felix",kind="NetworkPolicy",code="DATASTORE_UNAUTHORIZED"} ${NOON_MS / 1000 + 1}`,
    'bulrush_typha_invalid_objects{syncer="felix",kind="Node"} 0',
    'bulrush_typha_invalid_objects{syncer="felix",kind="Tier"} 2',
    `bulrush_typha_invalid_objects_since_timestamp_seconds{syncer="felix",kind="Tier"} ${NOON_MS / 1000 + 2}`,
  ])
    assert.ok(scrape.includes(line), `${line}\n${scrape.join("\n")}`);
  const count = (text: string): number => scrape.filter((line) => line.startsWith(text)).length;
  assert.equal(count("bulrush_typha_kind_degraded_since"), 1);
  assert.equal(count("bulrush_typha_invalid_objects_since"), 1);
  assert.equal(count('bulrush_typha_invalid_object_info{kind="Tier",namespace="",name="ops"} 1'), 1);
  kinds.splice(1, 2);
  assert.ok((await lines()).every((line) => !line.includes("_since_")));
});
