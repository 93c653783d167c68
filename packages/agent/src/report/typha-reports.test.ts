import assert from "node:assert/strict";
import { test } from "node:test";
import type { Rejection } from "@bulrush/calc";
import { decodeClientMessage, encodeMessage } from "@bulrush/proto";
import { nodeReport, reportedFlow } from "./typha-reports.ts";

test("a server accepts the node report of any rejections, and one namespace does not hide another", () => {
  const rejection = (namespace: string, name: string): Rejection => ({
    kind: "NetworkPolicy",
    namespace,
    name,
    reason: "€".repeat(5000),
  });
  const noisy = Array.from({ length: 1000 }, (_, i) => rejection("noisy", `${i}${"€".repeat(500)}`));
  const report = nodeReport(true, [], [...noisy, rejection("quiet", "p")]);
  assert.deepEqual(decodeClientMessage(encodeMessage(report)), report);
  assert.ok(report.rejected.some(({ policy }) => policy === "NetworkPolicy quiet/p"));
  assert.equal(report.rejected.length + report.omitted, 1001);
});

test("a server accepts a flow whose rule has any name", () => {
  const rule = {
    verdict: "deny",
    direction: "egress",
    tier: "",
    policy: `profile ${"é\n".repeat(200)}`,
    rule: "rule 0",
  } as const;
  const flow = reportedFlow({
    ...rule,
    atMs: 0,
    endpoint: "",
    interfaceName: "",
    source: "::1",
    destination: "::2",
    protocol: "icmpv6",
    packets: 1,
  });
  const report = { type: "flow-report", flows: [flow], lost: 0 } as const;
  assert.deepEqual(decodeClientMessage(encodeMessage(report)), report);
});
