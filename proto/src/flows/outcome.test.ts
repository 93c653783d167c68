import assert from "node:assert/strict";
import { test } from "node:test";
import { connectionsOf } from "./flows.ts";
import { outcomeOf } from "./outcome.ts";
import type { RecordedFlow } from "./schemas.ts";

const NOW_MS = 1_000_000;
const DENY = { verdict: "deny" };

function flow(direction: string, fields: object = {}): RecordedFlow {
  const peer = (name: string) => ({ kind: "workload", namespace: "shop", name });
  const ends = { source: peer("web"), destination: peer("api"), protocol: "tcp", port: 80, direction };
  return {
    ...ends,
    decision: { verdict: "allow" },
    count: 1,
    answered: 1,
    lastMs: NOW_MS,
    ...fields,
  } as unknown as RecordedFlow;
}

const unanswered = flow("egress", { answered: 0 });
const fixed = flow("ingress", { decision: DENY, lastMs: 1, denial: { state: "fixed" } });
const CASES: [title: string, expected: string, flows: RecordedFlow[]][] = [
  ["allowed at both ends", "allowed", [flow("egress"), flow("ingress")]],
  ["denied only at the destination", "denied", [unanswered, flow("ingress", { decision: DENY, lastMs: NOW_MS - 1 })]],
  ["last denied over five minutes ago", "idle", [flow("egress", { decision: DENY, lastMs: NOW_MS - 300_001 })]],
  ["working after a denial", "fixed", [flow("ingress"), fixed]],
  ["allowed after a denial, but without a reply", "unanswered", [flow("ingress", { answered: 0 }), fixed]],
  ["denied by a staged policy at one end", "staged", [flow("egress"), flow("ingress", { staged: DENY })]],
  [
    "answered only in undated traffic",
    "allowed",
    [flow("egress", { answered: 0, undated: { count: 1, answered: 1 } })],
  ],
];

for (const [title, expected, flows] of CASES)
  test(`a connection that is ${title} is ${expected}`, () => {
    assert.deepEqual(
      connectionsOf(flows).map((each) => outcomeOf(each, NOW_MS)),
      [expected],
    );
  });
