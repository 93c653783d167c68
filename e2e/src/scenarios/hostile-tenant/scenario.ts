/**
 * Tests the threat model of a namespace tenant in SECURITY.md, with default settings and the memory settings of the
 * images.
 *
 * The part "requests" attacks both webhooks and the flow queries of a cluster that also has the manager.
 *
 * The part "objects" first attacks a standalone agent with forged and malformed DNS replies, a forged set update, and a
 * flood that must cause no nftables transaction. It then attacks three clusters in turn: Kubernetes without admission
 * policies, Kubernetes with them, and a directory. Each gets:
 *
 * - The attacks of attacks.ts, and a legitimate policy with 500 peers and 500 ports, which must be enforced exactly.
 * - Sustained rewriting, for 15 s each: of policies, selectors, NetworkSets, pod labels, pod annotations,
 *   ServiceAccounts, Services and EndpointSlices, and then of all of them.
 * - 500 objects from generator.ts. About 200 push one list, map or string to about the largest size that the API server
 *   accepts. Nesting stops at 2,000 levels, and maps and keyed lists at 10,000 entries. The others multiply up to three
 *   fields at random sizes. The first cluster gets them one at a time, and the others get them all at once.
 *
 * During and after each attack, the scenario changes a policy and a pod's address in another namespace, and waits until
 * they are enforced. During rewriting, it also changes the address of one of the tenant's pods. It fails if a change
 * takes two minutes, a process exits, a denied flow opens, an allowed flow in the other namespace closes, or Typha
 * holds that namespace's changes. The result names the attacks with the longest delays, and the attack that grew a
 * process's resident memory the most. `totalGrowthMB` is the growth over all attacks.
 *
 * The full form also fails if a delay exceeds 5 s, objects grow a process by more than 200 MB, or a request stalls
 * Typha for more than 500 ms. It is inconclusive unless the machine is idle before and after each cluster.
 */
import assert from "node:assert/strict";
import { maxOf } from "@bulrush/base";
import { prepareLabBundle } from "../../harness/bundle.ts";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { corednsBinary } from "../../harness/real-cluster/tools.ts";
import { checkLimits, countBusyCpus } from "../quiet-machine.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "../scenario.ts";
import { bulkAttacks, fullBudgetAttacks, OWN_TIER, rewritingAttacks, singleAttacks } from "./attacks.ts";
import { dnsAttacks } from "./dns-attacks.ts";
import { createLargest } from "./fit.ts";
import { Fixture, type Measurement } from "./fixture.ts";
import { generateTemplates } from "./generator.ts";
import { type RequestMeasurement, requestAttacks } from "./request-attacks.ts";

/** A very large set is written in one transaction, which takes seconds. Writing it in steps could widen a policy. */
const MAX_DELAY_MS = 5000;
const MAX_GROWTH_MB = 200;
const MAX_STALL_MS = 500;
const PARTS = ["requests", "objects"];
const HAND_WRITTEN = "hand-written";
/** Their number is odd, because the generator alternates between two kinds of templates. */
const GENERATED = ["generated-1", "generated-2", "generated-3"];
/** Together, these have the attacks of the part "objects", which takes over an hour. */
export const OBJECT_SHARDS: readonly string[] = [HAND_WRITTEN, ...GENERATED];

export const hostileTenant: Scenario = {
  name: "hostile-tenant",
  summary:
    "Oversized and forged objects in one namespace crash nothing, open nothing and do not block other namespaces",
  needsKube: true,
  prepare: () => Promise.all([corednsBinary(), prepareLabBundle()]),
  async run(options) {
    const { only = PARTS } = options;
    const known = [...PARTS, ...OBJECT_SHARDS];
    for (const part of only) assert.ok(known.includes(part), `--only must be one of ${known.join(", ")}`);
    const shards = OBJECT_SHARDS.filter((name) => only.includes(name) || only.includes("objects"));
    return {
      ...(only.includes("requests") && (await attackWithRequests(options))),
      ...(shards.length > 0 && (await attackWithObjects(options, shards))),
    };
  },
};

async function attackWithRequests({ quick, progress }: ScenarioOptions): Promise<ScenarioFigures> {
  const results: RequestMeasurement[] = [];
  const busyBefore = quick ? 0 : await countBusyCpus();
  await requestAttacks(quick, (result) => {
    results.push(result);
    progress(`${result.attack}: Typha stalled for ${result.stallMs} ms, changes took ${result.delayMs} ms`);
  });
  const worst = results.reduce((a, b) => (b.stallMs > a.stallMs ? b : a));
  const requestDelayMs = maxOf(results.map(({ delayMs }) => delayMs));
  const figures = { worstStallMs: worst.stallMs, worstStallAttack: worst.attack, requestDelayMs };
  const isExceeded = {
    [`A stall exceeds ${MAX_STALL_MS} ms`]: worst.stallMs > MAX_STALL_MS,
    [`A delay exceeds ${MAX_DELAY_MS} ms`]: requestDelayMs > MAX_DELAY_MS,
  };
  if (!quick) checkLimits(Math.max(busyBefore, await countBusyCpus()), isExceeded, figures);
  return figures;
}

/** @param shards Some of {@link OBJECT_SHARDS}. */
async function attackWithObjects(options: ScenarioOptions, shards: readonly string[]): Promise<ScenarioFigures> {
  const { seed, quick, steps: allSteps = quick ? 12 : 500, progress } = options;
  const hasHandWritten = shards.includes(HAND_WRITTEN);
  const share = GENERATED.filter((name) => shards.includes(name)).length / GENERATED.length;
  const steps = Math.ceil(allSteps * share);
  const generated: KubeObject[] = [];
  /** The fields for which the API server accepts no generated value, such as enumerations. */
  const untestedFields: string[] = [];
  const results: Measurement[] = [];
  const record = (result: Measurement): void => {
    results.push(result);
    const { attack, delayMs, addressDelayMs, growthMB, process, refused } = result;
    const delays = `policy ${delayMs} ms, address ${addressDelayMs} ms`;
    progress(`${attack}: ${delays}, ${process} +${growthMB} MB${refused > 0 ? `, ${refused} refused` : ""}`);
  };
  const runGenerated = async (fixture: Fixture): Promise<void> => {
    const isSelected = (index: number): boolean => shards.includes(GENERATED[index % GENERATED.length] ?? "");
    for (const template of generateTemplates(seed).filter((_, index) => isSelected(index))) {
      if (generated.length >= steps) return;
      const attack = await createLargest(template, fixture.tenant);
      if (typeof attack === "string") {
        // A template with a limited size combines fields, which may exclude each other.
        if (template.maxSize === Infinity) untestedFields.push(template.description);
        continue;
      }
      generated.push(...attack.objects);
      record(await fixture.measure(attack));
    }
  };

  const dns = hasHandWritten ? await dnsAttacks(seed, quick ? 200 : 900) : {};
  if (hasHandWritten) progress(`DNS attacks: ${JSON.stringify(dns)}`);

  const fullBudget = quick ? [] : fullBudgetAttacks();
  const rewriting = quick ? rewritingAttacks(20, 2000).slice(-1) : rewritingAttacks(200, 15_000);
  let busyCpus = quick ? 0 : await countBusyCpus();
  for (const mode of ["no admission", "admission", "directory"] as const) {
    await Fixture.use(mode, async (fixture) => {
      if (quick) fixture.maxReleaseMs = 500;
      if (hasHandWritten) {
        if (!quick || mode === "admission") await fixture.verifyLargePolicies();
        if (mode === "admission") assert.equal((await fixture.run(OWN_TIER)).refused, 1);
        for (const attack of [...singleAttacks(), ...bulkAttacks(quick ? 10 : 200), ...fullBudget, ...rewriting])
          record(await fixture.run(attack));
      }
      if (steps === 0) return;
      if (mode === "no admission") await runGenerated(fixture);
      else record(await fixture.run({ name: `all ${steps} generated objects`, objects: generated }));
    });
    if (!quick) busyCpus = Math.max(busyCpus, await countBusyCpus());
  }

  const worst = (figure: "delayMs" | "addressDelayMs" | "growthMB"): Measurement =>
    results.reduce((a, b) => (b[figure] > a[figure] ? b : a));
  const [slowest, slowestAddress, largest] = [worst("delayMs"), worst("addressDelayMs"), worst("growthMB")];
  const figures = {
    ...dns,
    attacks: results.length,
    generated: generated.length,
    untestedFields: untestedFields.join(", "),
    generatedMB: Math.round(generated.reduce((sum, object) => sum + JSON.stringify(object).length, 0) / 1e6),
    worstDelayMs: slowest.delayMs,
    worstDelayAttack: slowest.attack,
    worstAddressDelayMs: slowestAddress.addressDelayMs,
    worstAddressDelayAttack: slowestAddress.attack,
    worstGrowthMB: largest.growthMB,
    worstGrowthProcess: largest.process,
    worstGrowthAttack: largest.attack,
    totalGrowthMB: results.reduce((max, { totalGrowthMB }) => Math.max(max, totalGrowthMB), 0),
  };
  const delayMs = Math.max(slowest.delayMs, slowestAddress.addressDelayMs);
  const isExceeded = {
    [`A delay exceeds ${MAX_DELAY_MS} ms`]: delayMs > MAX_DELAY_MS,
    [`A growth exceeds ${MAX_GROWTH_MB} MB`]: largest.growthMB > MAX_GROWTH_MB,
  };
  if (!quick) checkLimits(busyCpus, isExceeded, figures);
  return figures;
}
