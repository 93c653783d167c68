import { join } from "node:path";
import type { Resource } from "@bulrush/model";
import { mismatches, probesFor } from "../harness/lab/cells.ts";
import { LabSession } from "../harness/lab/session.ts";
import { writeManifest } from "../harness/lab/write-manifest.ts";
import { cellsOf, loadOracleCases, type OracleCase } from "../harness/oracles/network-policy-cases.ts";
import { OracleFixture } from "../harness/oracles/network-policy-fixture.ts";
import { WORK_DIR } from "../harness/lab/guarded-fixture.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "./scenario.ts";

const MANIFESTS: string = join(WORK_DIR, "manifests");
const FILE: string = join(MANIFESTS, "world.json");

/** Configures an overlay network for runs in which the underlay does not route pod addresses. */
export interface Overlay {
  /** Returns the resources with the IP pools and addresses that the overlay needs. */
  readonly adapt: (resources: Resource[]) => Resource[];
  /** Returns the IP families for which the expected verdicts are valid. */
  readonly families: (resources: readonly Resource[]) => readonly (4 | 6)[];
  readonly agentEnv: Readonly<Record<string, string>>;
  /** Configures the underlay network between the test hosts. Called once the hosts exist. */
  readonly prepare: () => void;
  /** Throws if traffic bypassed the overlay. Called after the last case. */
  readonly check: () => void;
}

/**
 * Selects cases for a quick run: all multi-step cases, two cases per tag where possible, and others up to 64 in total.
 */
export function selectQuickCases(cases: readonly OracleCase[]): OracleCase[] {
  const tagCounts = new Map<string, number>();
  const count = (testCase: OracleCase): void => {
    for (const tag of testCase.tags) tagCounts.set(tag, (tagCounts.get(tag) ?? 0) + 1);
  };
  const chosen = new Set(cases.filter((testCase) => testCase.steps.length > 1));
  for (const testCase of chosen) count(testCase);
  for (const testCase of cases) {
    if (chosen.has(testCase) || testCase.tags.every((tag) => (tagCounts.get(tag) ?? 0) >= 2)) continue;
    chosen.add(testCase);
    count(testCase);
  }
  // The test cases are ordered by topic, so fill the rest of the sample at even intervals to spread it across topics.
  const rest = cases.filter((testCase) => !chosen.has(testCase));
  const remaining = Math.max(0, 64 - chosen.size);
  for (let i = 0; i < remaining; i++) {
    const testCase = rest[Math.floor((i * rest.length) / remaining)];
    if (testCase !== undefined) chosen.add(testCase);
  }
  return cases.filter((testCase) => chosen.has(testCase));
}

/** Checks NetworkPolicy test cases with real packets. Without `overlay`, the underlay routes pod addresses directly. */
export async function runOracleCases(
  cases: readonly OracleCase[],
  options: ScenarioOptions,
  overlay?: Overlay,
): Promise<ScenarioFigures> {
  const write = (fixture: OracleFixture): void => {
    const resources = fixture.resources();
    writeManifest(FILE, overlay === undefined ? resources : overlay.adapt(resources));
  };
  write(new OracleFixture());
  const session = await LabSession.start({
    workDir: WORK_DIR,
    manifestDir: MANIFESTS,
    ...(overlay === undefined ? {} : { agentEnv: overlay.agentEnv }),
  });
  const totals = { cases: 0, steps: 0, cells: 0 };
  const failures: string[] = [];
  try {
    await session.refresh();
    overlay?.prepare();
    for (const testCase of cases) {
      const fixture = new OracleFixture();
      for (const [i, step] of testCase.steps.entries()) {
        for (const action of step.actions) fixture.apply(action);
        write(fixture);
        await session.refresh();
        const probes = probesFor(session.cluster.network, cellsOf(step), overlay?.families(fixture.resources()));
        const stepFailures = await mismatches(session.cluster.prober, probes);
        totals.steps++;
        totals.cells += probes.length;
        for (const text of stepFailures) failures.push(`${testCase.description}, step ${i}: ${text}`);
      }
      totals.cases++;
      if (totals.cases % 10 === 0 || failures.length > 0)
        options.progress(`${totals.cases} of ${cases.length} cases, ${totals.cells} probes, ${failures.length} failed`);
      if (failures.length > 0)
        throw new Error(
          `${session.cluster.logs()}\nObserved verdicts differ from the expected verdicts:\n${failures.slice(0, 20).join("\n")}`,
        );
    }
    overlay?.check();
  } finally {
    await session.stop();
  }
  return { ...totals, wrong: 0 };
}

export const oracleKernel: Scenario = {
  name: "oracle-kernel",
  summary: "NetworkPolicy test cases with real TCP, UDP and SCTP packets across two hosts",
  run: (options) => {
    const cases = loadOracleCases();
    return runOracleCases(options.quick ? selectQuickCases(cases) : cases, options);
  },
};
