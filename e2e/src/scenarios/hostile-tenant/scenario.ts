import assert from "node:assert/strict";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import { corednsBinary } from "../../harness/real-cluster/tools.ts";
import type { Scenario } from "../scenario.ts";
import { bulkAttacks, OWN_TIER, singleAttacks } from "./attacks.ts";
import { dnsAttacks } from "./dns-attacks.ts";
import { createLargest } from "./fit.ts";
import { Fixture, type Measurement } from "./fixture.ts";
import { generateTemplates } from "./generator.ts";

/**
 * Attacks three clusters in turn: Kubernetes without admission policies, Kubernetes with them, and a directory. Each
 * gets the hand-written attacks. The first gets the generated objects one at a time, and the others get them all at
 * once. Before that, a pod sends forged, malformed and flooding DNS traffic.
 *
 * Fails if a process exits, a denied flow opens, another namespace's allowed flow closes, or its policy change is not
 * enforced. Delay (goal: 2 s) and memory growth (goal: 200 MB) depend on the machine, so they are only reported.
 */
export const hostileTenant: Scenario = {
  name: "hostile-tenant",
  summary:
    "Oversized and forged objects in one namespace crash nothing, open nothing and do not block other namespaces",
  needsKube: true,
  prepare: corednsBinary,
  async run({ seed, quick, steps = quick ? 12 : 500, progress }) {
    const generated: KubeObject[] = [];
    const results: Measurement[] = [];
    const record = (result: Measurement): void => {
      results.push(result);
      const { attack, delayMs, growthMB, process, refused } = result;
      progress(`${attack}: ${delayMs} ms, ${process} +${growthMB} MB${refused > 0 ? `, ${refused} refused` : ""}`);
    };
    const runGenerated = async (fixture: Fixture): Promise<void> => {
      for (const template of generateTemplates(seed)) {
        if (generated.length >= steps) return;
        const attack = await createLargest(template, fixture.tenant);
        if (attack === undefined) continue;
        generated.push(...attack.objects);
        record(await fixture.measure(attack));
      }
    };

    const dns = await dnsAttacks(seed, quick ? 200 : 900);
    progress(`DNS attacks: ${JSON.stringify(dns)}`);

    for (const mode of ["no admission", "admission", "directory"] as const) {
      await Fixture.use(mode, async (fixture) => {
        if (!quick || mode === "admission") await fixture.verifyLargePolicies();
        if (mode === "admission") assert.equal((await fixture.run(OWN_TIER)).refused, 1);
        for (const attack of [...singleAttacks(), ...bulkAttacks(quick ? 10 : 200)]) record(await fixture.run(attack));
        if (mode === "no admission") await runGenerated(fixture);
        else record(await fixture.run({ name: `all ${steps} generated objects`, objects: generated }));
      });
    }

    const slowest = results.reduce((a, b) => (b.delayMs > a.delayMs ? b : a));
    const largest = results.reduce((a, b) => (b.growthMB > a.growthMB ? b : a));
    return {
      ...dns,
      attacks: results.length,
      generated: generated.length,
      generatedMB: Math.round(generated.reduce((sum, object) => sum + JSON.stringify(object).length, 0) / 1e6),
      worstDelayMs: slowest.delayMs,
      worstDelayAttack: slowest.attack,
      worstGrowthMB: largest.growthMB,
      worstGrowthProcess: largest.process,
      worstGrowthAttack: largest.attack,
      totalGrowthMB: results.reduce((max, { totalGrowthMB }) => Math.max(max, totalGrowthMB), 0),
    };
  },
};
