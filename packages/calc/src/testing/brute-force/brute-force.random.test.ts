import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { seededRandom } from "@bulrush/base";
import { formatKey, sameValue, validateV1, type Value } from "@bulrush/model";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { Coverage, FULL_COVERAGE } from "./coverage.ts";
import { runSequence } from "./run-sequence.ts";
import { randomSequence, type Sequence } from "./sequence.ts";
import { setId } from "./sets.ts";
import { shrink } from "./shrink.ts";

const SEQUENCES = IS_LONG ? 10_000 : 80;

test("the brute-force model produces known IP set IDs", () => {
  const ids = [
    setId({ kind: "selector", selector: "all()" }),
    setId({ kind: "named-port", selector: "all()", protocol: "tcp", port: "http" }),
    setId({ kind: "service", service: "shop/cart", withPorts: true }),
    setId({ kind: "service", service: "shop/cart", withPorts: false }),
  ];
  assert.deepEqual(ids, [
    "s:5y5I3VdRZfDU01O--xXAPx2yxCQQqMf0M6IWug",
    "n:cl9_Kgeu4H0OGLbhovVR3NBLUOZscKeMK1Mu4A",
    "svc:whfywhJOILB-_z1R002xyIPi8OAx5NseyDvddw",
    "svcnoport:_3kvS4vpE69vGibofPE6tv0EbrhmMBHnDFo7NA",
  ]);
});

test("CalcGraph agrees with the brute-force model after random update sequences", (t) => {
  const coverage = new Coverage();
  for (let seed = SEED; seed < SEED + SEQUENCES; seed++) {
    const sequence = randomSequence(new Choices(seededRandom(seed)));
    assert.deepEqual(issuesOf(sequence), [], `seed ${seed}: generated resources must be valid`);
    countSteps(sequence, coverage);
    const problem = problemOf(sequence, coverage);
    if (problem !== undefined) fail(seed, sequence, problem);
  }
  t.diagnostic(`${SEQUENCES} sequences from seed ${SEED}`);
  for (const line of coverage.report()) t.diagnostic(line);
  // A short run may miss the rarest features.
  const required = IS_LONG ? [...FULL_COVERAGE, ...SECTIONS.map((section) => `compared ${section}`), ...STEPS] : STEPS;
  assert.deepEqual(coverage.missing(required, 3), [], "the random sequences did not cover these features often enough");
});

/** The sections of the dataplane state that the random sequences must populate. */
const SECTIONS = [
  "ipSets",
  "policies",
  "profiles",
  "workloadEndpoints",
  "hostEndpoints",
  "routes",
  "vteps",
  "hostMetadata",
  "ipamPools",
  "services",
  "domainTargets",
  "resolvers",
  "namespaces",
  "wireguard",
  "wireguardV6",
];

const STEPS = ["add", "change", "repeat", "delete", "spurious delete", "flush", "in-sync", "resync"].map(
  (step) => `step ${step}`,
);

function countSteps({ steps, view }: Sequence, coverage: Coverage): void {
  coverage.add(`host ${view.hostname}`);
  for (const [name, value] of Object.entries(view.config)) coverage.add(`config ${name} ${value}`);
  const live = new Map<string, Value>();
  for (const step of steps) {
    if ("set" in step) {
      const path = formatKey(step.set.key);
      const old = live.get(path);
      coverage.add(`step ${old === undefined ? "add" : sameValue(old, step.set.value) ? "repeat" : "change"}`);
      live.set(path, step.set.value);
    } else if ("drop" in step) {
      coverage.add(live.delete(formatKey(step.drop)) ? "step delete" : "step spurious delete");
    } else coverage.add(`step ${"status" in step ? step.status : "flush"}`);
  }
}

function issuesOf({ steps }: Sequence): unknown[] {
  return steps.flatMap((step) => ("set" in step ? validateV1(step.set.key, step.set.value) : []));
}

function problemOf(sequence: Sequence, coverage?: Coverage): string | undefined {
  try {
    runSequence(sequence, ({ contents }, expected) => {
      if (coverage === undefined) return;
      coverage.addContents(contents);
      for (const section of SECTIONS)
        coverage.add(`compared ${section}`, Object.keys((expected[section] ?? {}) as object).length);
    });
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Fails the test with a shrunk sequence that reproduces the same kind of mismatch. */
function fail(seed: number, sequence: Sequence, problem: string): never {
  const [headline] = problem.split("\n");
  const shrunk = shrink(
    sequence,
    (candidate) => issuesOf(candidate).length === 0 && problemOf(candidate)?.split("\n")[0] === headline,
    IS_LONG ? 5000 : 1000,
  );
  const steps = inspect(shrunk, { depth: 20 });
  assert.fail(`seed ${seed} (replay with BULRUSH_SEED=${seed}):\n${problemOf(shrunk) ?? problem}\n${steps}`);
}
