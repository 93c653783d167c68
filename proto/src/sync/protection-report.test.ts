import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeMessage, encodeMessage } from "./codec.ts";
import { CLIENT_MESSAGE_LIMITS } from "./limits.ts";
import { protectionReport } from "./protection-report.ts";

test("a server accepts the report of any number of problems of any length", () => {
  const long = "€".repeat(5000);
  const problems = Array.from({ length: 300 }, () => ({ kind: long, subject: long, message: long, remedy: long }));
  const ack = { type: "ack", sequence: 1, protection: protectionReport({ workloads: 300, problems }) } as const;
  assert.deepEqual(decodeMessage(encodeMessage(ack), CLIENT_MESSAGE_LIMITS), ack);
  assert.equal(ack.protection.problems.length + ack.protection.omitted, 300);
});

test("many problems of one kind do not hide another kind", () => {
  const problems = "aaaaaaaab".split("").map((kind) => ({ kind, subject: "", message: "", remedy: "" }));
  assert.ok(protectionReport({ workloads: 8, problems }).problems.some(({ kind }) => kind === "b"));
});
