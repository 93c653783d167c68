import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { seededRandom } from "@bulrush/base";
import {
  entriesOf,
  Coverage,
  DEFAULT_CALC_CONFIG,
  type KV,
  POLICY_COVERAGE,
  randomContents,
  GraphHarness,
  type Sequence,
  shrink,
  type View,
} from "@bulrush/calc/testing";
import { type Address, formatAddress } from "@bulrush/ip";
import { allNodeAddresses, type NodeResource, formatKey } from "@bulrush/model";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { explainFlow } from "./explain-flow.ts";
import type { SideVerdict } from "./flow.ts";
import { randomFlow, type RandomFlow } from "../testing/random-flow.ts";
import { evaluateNaively, type NaiveVerdict } from "../testing/verdict.ts";

const CLUSTERS = IS_LONG ? 5_000 : 80;
const FLOWS = 40;

/** The verdict reasons and rule mismatch reasons that the random flows must cover. */
const REASONS = [
  "allow by a policy",
  "deny by a policy",
  "end of a tier",
  "end of an unknown tier",
  "end of a tier that passes",
  "tier without an enforced policy",
  "staged",
  "pass",
  "log",
  "allow by a profile",
  "deny by a profile",
  "pass in a profile",
  "unknown profile",
  "no profile",
  "no profile decided",
  "inactive",
  "to itself",
  "omitted ip_version",
  "not-matched protocol",
  "not-matched dst_domains",
  "not-matched !protocol",
  "not-matched icmp_type",
  "not-matched !icmp_type",
  ...["src", "dst"].flatMap((end) => [
    `omitted ${end}_nets`,
    `omitted !${end}_nets`,
    `omitted !${end}_nets of all`,
    `not-matched ${end}_nets`,
    `not-matched !${end}_nets`,
    `not-matched ${end}_selector`,
    `not-matched !${end}_selector`,
    `not-matched ${end}_service`,
    `not-matched ${end}_ports`,
    `not-matched ${end}_ports, named`,
    `not-matched !${end}_ports`,
    `not-matched !${end}_ports, named`,
  ]),
];

test("explainFlow() agrees with the oracle on random flows", (t) => {
  const coverage = new Coverage();
  const verdicts = { allow: 0, deny: 0 };
  for (let seed = SEED; seed < SEED + CLUSTERS; seed++) {
    const random = seededRandom(seed);
    const kvs = randomContents(new Choices(random));
    const view = viewOf(kvs);
    const rig = graphOf(kvs);
    coverage.addContents(view.contents);
    for (let i = 0; i < FLOWS; i++) {
      const flow = randomFlow(new Choices(random), view.contents);
      if (flow === undefined) continue;
      const problem = findMismatch(rig, view, flow, (verdict, side) => {
        if (side === undefined) verdicts[verdict]++;
        else for (const reason of side.reasons) coverage.add(`reason: ${reason}`);
      });
      if (problem !== undefined) fail(seed, kvs, flow, problem);
    }
  }
  t.diagnostic(`${CLUSTERS} clusters from seed ${SEED}, ${verdicts.allow} flows allowed, ${verdicts.deny} denied`);
  for (const line of coverage.report()) t.diagnostic(line);
  const reasons = REASONS.map((reason) => `reason: ${reason}`);
  // The rarest reasons occur once in about 50 clusters.
  const required = [...POLICY_COVERAGE, ...(IS_LONG ? reasons : [])];
  assert.deepEqual(coverage.missing(required, 3), [], "some cases occurred fewer than 3 times");
  const share = verdicts.allow / (verdicts.allow + verdicts.deny);
  assert.ok(share > 0.25 && share < 0.75, `${share} of the flows are allowed`);
});

function viewOf(kvs: readonly KV[]): View {
  const contents = new Map(kvs.map((kv) => [formatKey(kv.key), kv]));
  return { contents, hostname: "*", config: DEFAULT_CALC_CONFIG };
}

function graphOf(kvs: readonly KV[]): GraphHarness {
  const rig = new GraphHarness("*");
  rig.setState(kvs);
  rig.inSync();
  rig.flush();
  return rig;
}

/** The expected verdict for traffic from a workload to itself, which is always allowed. */
const HAIRPIN_VERDICT: NaiveVerdict = {
  verdict: "allow",
  tier: "",
  policy: "",
  rule: null,
  steps: [{ tier: "", policy: "", rule: null, outcome: "ended", action: "allow" }],
  reasons: ["to itself"],
};

/** Returns the hosts whose host endpoint or Node has the address. */
function hostsWithAddress({ contents }: View, address: Address): string[] {
  const has = (texts: readonly string[]): boolean => texts.includes(formatAddress(address));
  return [
    ...entriesOf(contents, "HostEndpoint").flatMap(([{ hostname }, value]) =>
      has([...value.expected_ipv4_addrs, ...value.expected_ipv6_addrs]) ? hostname : [],
    ),
    ...entriesOf(contents, "Resource").flatMap(([{ kind, name }, value]) =>
      kind === "Node" && has(allNodeAddresses(value as NodeResource)) ? name : [],
    ),
  ];
}

type OnVerdict = (verdict: "allow" | "deny", side?: NaiveVerdict) => void;

/** Compares explainFlow() with the naive reference evaluator. Returns the difference, or undefined if they agree. */
function findMismatch(rig: GraphHarness, view: View, random: RandomFlow, onVerdict?: OnVerdict): string | undefined {
  const { flow, packet, source, destination } = random;
  const hairpin = source === destination && source?.state === "active" ? HAIRPIN_VERDICT : undefined;
  const egress = source && (hairpin ?? evaluateNaively(view, source, "egress", packet));
  const owners = source === undefined ? hostsWithAddress(view, packet.src.address) : [];
  const node = entriesOf(view.contents, "WorkloadEndpoint").find(([, value]) => value === destination)?.[0].hostname;
  // An address that several hosts claim does not tell which of them sends.
  if (new Set(owners).size > 1) return undefined;
  const fromOwnNode = node !== undefined && owners[0] === node ? { ...HAIRPIN_VERDICT, reasons: [] } : undefined;
  const ingress = destination && (hairpin ?? fromOwnNode ?? evaluateNaively(view, destination, "ingress", packet));
  const sides = [egress, ingress].filter((side) => side !== undefined);
  const verdict = sides.every((side) => side.verdict === "allow") ? "allow" : "deny";
  try {
    const actual = explainFlow(rig.state, flow, { describeIpSet: (id) => rig.graph.describeIpSet(id) });
    assert.deepEqual(plainSide(actual.egress), plainSide(egress), "egress");
    assert.deepEqual(plainSide(actual.ingress), plainSide(ingress), "ingress");
    assert.equal(actual.ipVersion, packet.ipVersion);
    assert.equal(actual.verdict, verdict);
  } catch (error) {
    return (error as Error).message;
  }
  onVerdict?.(verdict);
  for (const side of sides) onVerdict?.(verdict, side);
  return undefined;
}

function plainSide(side: SideVerdict | NaiveVerdict | undefined): object | undefined {
  if (side === undefined) return undefined;
  const { verdict, tier, policy, rule, steps } = side;
  return {
    verdict,
    tier,
    policy,
    rule,
    steps: steps.map((step) => [step.tier, step.policy, step.rule, step.outcome, step.action].join(" | ")),
  };
}

/** Shrinks the datastore contents to a minimal counterexample and fails the test. */
function fail(seed: number, kvs: readonly KV[], flow: RandomFlow, problem: string): never {
  const sequence: Sequence = { batch: 1, view: viewOf(kvs), steps: kvs.map((set) => ({ set })) };
  const kvsOf = ({ steps }: Sequence): KV[] => steps.flatMap((step) => ("set" in step ? [step.set] : []));
  const replay = (candidate: Sequence): string | undefined => {
    try {
      const remaining = kvsOf(candidate);
      const view = viewOf(remaining);
      // A minimized test case must still contain the flow's source and destination endpoints.
      for (const end of [flow.source, flow.destination])
        if (end !== undefined && !remaining.some((kv) => kv.value === end)) return undefined;
      return findMismatch(graphOf(remaining), view, flow);
    } catch {
      return undefined;
    }
  };
  const [headline] = problem.split("\n");
  const minimal = shrink(sequence, (candidate) => replay(candidate)?.split("\n")[0] === headline);
  const details = inspect({ flow: flow.flow, contents: kvsOf(minimal) }, { depth: 20 });
  assert.fail(`seed ${seed} (replay with BULRUSH_SEED=${seed}):\n${replay(minimal) ?? problem}\n${details}`);
}
