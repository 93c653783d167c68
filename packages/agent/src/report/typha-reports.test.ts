import assert from "node:assert/strict";
import { test } from "node:test";
import type { Rejection } from "@bulrush/calc";
import { NOT_ASSESSED, type PodNotice } from "@bulrush/dataplane";
import { decodeClientMessage, encodeMessage, type NodeReport } from "@bulrush/proto";
import { POD_NOTICE_KINDS } from "@bulrush/dataplane";
import { nodeReport } from "./typha-reports.ts";

function assertAccepted(report: NodeReport): void {
  const message = { type: "report", nodeReport: report } as const;
  assert.deepEqual(decodeClientMessage(encodeMessage(message)), message);
}

test("a server accepts the node report of any rejections, and one namespace does not hide another", () => {
  const rejection = (namespace: string, name: string): Rejection => ({
    kind: "NetworkPolicy",
    namespace,
    name,
    reason: "€".repeat(5000),
  });
  const noisy = Array.from({ length: 1000 }, (_, i) => rejection("noisy", `${i}${"€".repeat(500)}`));
  const report = nodeReport(true, NOT_ASSESSED, [...noisy, rejection("quiet", "p")], []);
  assertAccepted(report);
  assert.ok(report.rejected.some(({ policy }) => policy === "NetworkPolicy quiet/p"));
  assert.equal(report.rejected.length + report.omitted, 1001);
});

const notices = (kind: PodNotice["kind"], length: number, message = "m"): PodNotice[] =>
  Array.from({ length }, (_, i) => ({ kind, subject: `shop/p${i}`, message, remedy: message }));

test("a node report lists blocked pods first, and one notice for all degraded identities", () => {
  const report = nodeReport(
    false,
    NOT_ASSESSED,
    [],
    [...notices("DegradedIdentity", 110), ...notices("BlockedPod", 30)],
  );
  const { listed = [], omitted } = report.notices ?? {};
  assert.deepEqual(
    listed.map(({ kind }) => kind),
    [...Array<string>(19).fill("BlockedPod"), "DegradedIdentity"],
  );
  assert.match(listed.at(-1)?.message ?? "", /109 more pods/);
  assert.equal(omitted, 11);
});

test("a server accepts notices of any size beside any number of problems and rejections", () => {
  for (const length of [0, 100, 300, 5000])
    for (const count of [0, 5, 10]) {
      const long = "€".repeat(5000);
      const rejection: Rejection = { kind: "NetworkPolicy", namespace: "n", name: long, reason: long };
      const problem = { kind: "UnprotectedPod", subject: long, message: long, remedy: long } as const;
      const all = [...notices("DegradedIdentity", 9), ...notices("BlockedPod", 300, "€".repeat(length))];
      const report = nodeReport(
        true,
        { workloads: 300, problems: Array.from({ length: count }, () => ({ ...problem })) },
        Array.from({ length: count }, () => ({ ...rejection })),
        all,
      );
      assertAccepted(report);
      assert.equal(report.protection.problems.length + report.protection.omitted, count);
      const { listed = [], omitted = 0 } = report.notices ?? {};
      assert.equal(listed.filter(({ kind }) => kind === "BlockedPod").length + omitted, 300);
    }
});

test("nodeReport() lists kept connections however many pods are blocked", () => {
  const report = nodeReport(false, NOT_ASSESSED, [], [...notices("BlockedPod", 30), ...notices("ConnectionsKept", 1)]);
  assert.equal(report.notices?.listed.at(-1)?.kind, "ConnectionsKept");
});

test("every kind of the dataplane's notices reaches Typha", () => {
  for (const kind of POD_NOTICE_KINDS) {
    const notice = { kind, subject: "shop/web", message: "Message", remedy: "Remedy" };
    const { notices } = nodeReport(true, { workloads: 1, problems: [] }, [], [notice], "");
    assert.deepEqual(
      notices?.listed.map((listed) => listed.kind),
      [kind],
    );
  }
});
