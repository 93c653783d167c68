import assert from "node:assert/strict";
import { test } from "node:test";
import { type Exception, type Flow, type History, validate, type Violation } from "./history.ts";

/**
 * Builds the history of one flow, with one event per character. `A` and `D` write a version that allows or denies the
 * flow, `+` and `-` are packets that pass or drop, `|` is a checkpoint, and brackets enclose an exception.
 */
function historyOf(events: string, kind: Flow["kind"], allows: Exception["allows"]): History {
  const flow: Flow = { name: "flow", node: "node", object: "policy", allowedIn: ["A"], kind };
  const nodes = [flow.node];
  const find = (pattern: RegExp) =>
    [...events.matchAll(pattern)].map((match) => ({ atMs: match.index, text: match[0] }));
  return {
    writes: find(/[AD]/g).map(({ atMs, text }) => ({ atMs, object: flow.object, state: text })),
    packets: find(/[+-]/g).map(({ atMs, text }) => ({ atMs, flow, passed: text === "+" })),
    checkpoints: find(/\|/g).map(({ atMs }) => ({ atMs, nodes })),
    exceptions: find(/\[.*]/g).map(({ atMs, text }) => ({ nodes, allows, fromMs: atMs, untilMs: atMs + text.length })),
    notes: [],
  };
}

const CASES: readonly (readonly [string, Violation["property"] | undefined, Exception["allows"]?, Flow["kind"]?])[] = [
  ["A+D++--|", undefined],
  ["A+DAD+-+-|", undefined],
  ["A+DA++|", undefined],
  ["A+D-+", "rollback"],
  ["D-A+-", "rollback"],
  ["A+DA+|-", "rollback"],
  ["A+DAD-+-+", "rollback"],
  ["D-D+", "leak"],
  ["D-+A", "leak"],
  ["A+A-", "drop"],
  ["A+D+|", "convergence"],
  ["D-A-|", "convergence"],
  ["A+D+|", "address reuse", "drops", "udp"],
  ["A+[D-+-|]-", undefined, "rollback"],
  ["A+[D-+]-+", "rollback", "rollback"],
  ["A+D-[+]", "rollback", "rollback"],
  ["A+[-]+|", undefined, "drops"],
  ["D-[+]-", "leak", "drops"],
  ["D-[+]-|", undefined, "anything"],
  ["D-[+|]", "convergence", "anything"],
];

for (const [events, expected, allows = "drops", kind = "new"] of CASES)
  test(`finds ${expected ?? "no violation"} in ${events}${events.includes("[") ? `, which allows ${allows}` : ""}`, () => {
    assert.equal(validate(historyOf(events, kind, allows))[0]?.property, expected);
  });
