import { join } from "node:path";
import type { Resource } from "@bulrush/model";
import { mismatches, probesFor } from "../harness/lab/cells.ts";
import { Lab } from "../harness/lab/lab.ts";
import { WORK_DIR } from "../harness/lab/layout.ts";
import { writeManifest } from "../harness/lab/write-manifest.ts";
import { type NetworkPolicyCase, networkPolicyCases, sampleCases } from "../harness/oracles/network-policy-cases.ts";
import { cellsOf, FIXTURE, resourcesOf } from "../harness/oracles/network-policy-fixture.ts";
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

/** Checks NetworkPolicy test cases with real packets. Without `overlay`, the underlay routes pod addresses directly. */
export async function runOracleCases(
  cases: readonly NetworkPolicyCase[],
  options: ScenarioOptions,
  overlay?: Overlay,
): Promise<ScenarioFigures> {
  const write = (resources: Resource[]): void => {
    writeManifest(FILE, overlay === undefined ? resources : overlay.adapt(resources));
  };
  write(resourcesOf(FIXTURE));
  const lab = await Lab.start({
    workDir: WORK_DIR,
    manifestDir: MANIFESTS,
    ...(overlay === undefined ? {} : { agentEnv: overlay.agentEnv }),
  });
  const totals = { cases: 0, steps: 0, cells: 0 };
  const failures: string[] = [];
  try {
    await lab.refresh();
    overlay?.prepare();
    for (const testCase of cases) {
      for (const [i, step] of testCase.steps.entries()) {
        const resources = resourcesOf(step);
        write(resources);
        await lab.refresh();
        const probes = probesFor(lab.network, cellsOf(step), overlay?.families(resources));
        const stepFailures = await mismatches(lab.prober, probes);
        totals.steps++;
        totals.cells += probes.length;
        for (const text of stepFailures) failures.push(`${testCase.title}, step ${i}: ${text}`);
      }
      totals.cases++;
      if (totals.cases % 10 === 0 || failures.length > 0)
        options.progress(`${totals.cases} of ${cases.length} cases, ${totals.cells} probes, ${failures.length} failed`);
      if (failures.length > 0)
        throw new Error(
          `${lab.logs()}\nObserved verdicts differ from the expected verdicts:\n${failures.slice(0, 20).join("\n")}`,
        );
    }
    overlay?.check();
  } finally {
    await lab.stop();
  }
  return { ...totals, wrong: 0 };
}

export const oracleKernel: Scenario = {
  name: "oracle-kernel",
  summary: "NetworkPolicy test cases with real TCP, UDP and SCTP packets across two hosts",
  run: (options) => runOracleCases(options.quick ? sampleCases(64, options.seed) : networkPolicyCases(), options),
};
