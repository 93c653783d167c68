import { readFileSync } from "node:fs";
import { join } from "node:path";
import { mismatches, probesFor } from "../harness/lab/cells.ts";
import { Lab } from "../harness/lab/lab.ts";
import { WORK_DIR } from "../harness/lab/layout.ts";
import { writeManifest } from "../harness/lab/write-manifest.ts";
import { loadSemanticsCases, type SemanticsCase } from "../harness/oracles/semantics-cases.ts";
import type { Scenario } from "./scenario.ts";

const MANIFESTS: string = join(WORK_DIR, "manifests");

/** Writes the shared base manifest and replaces the previous test case's manifest with this case's. */
function writeCase({ manifests }: SemanticsCase): void {
  const [baseFile, caseFile] = manifests;
  if (baseFile === undefined || caseFile === undefined)
    throw new Error("A semantics case needs a base manifest and a case manifest");
  writeManifest(join(MANIFESTS, "base.yaml"), readFileSync(baseFile, "utf8"));
  writeManifest(join(MANIFESTS, "case.yaml"), readFileSync(caseFile, "utf8"));
}

function checkFlows({ network, prober }: Lab, testCase: SemanticsCase): Promise<string[]> {
  const hasIPv4 = (pod: string) => network.pod(pod)?.plan.addresses.some(({ family }) => family === 4) === true;
  const probes = testCase.flows.flatMap((flow) => {
    const family = flow.ipVersion ?? (hasIPv4(flow.from) && hasIPv4(flow.to) ? 4 : 6);
    const first = probesFor(network, [{ ...flow, connects: flow.verdict === "allow" }], [family]).slice(0, 1);
    return first.map((probe) => ({ ...probe, description: `${testCase.flowFile}:${flow.line}: ${probe.description}` }));
  });
  return mismatches(prober, probes);
}

export const semanticsKernel: Scenario = {
  name: "semantics-kernel",
  summary: "Hand-written cases for Calico's policy semantics (tiers, network sets, named ports) with real packets",
  async run({ progress }) {
    const cases = loadSemanticsCases().filter(({ explainOnly }) => !explainOnly);
    const first = cases[0];
    if (first === undefined) throw new Error("No semantics test cases were found");
    writeCase(first);
    const lab = await Lab.start({ workDir: WORK_DIR, manifestDir: MANIFESTS });
    let flows = 0;
    try {
      for (const testCase of cases) {
        writeCase(testCase);
        await lab.refresh();
        const failures = await checkFlows(lab, testCase);
        if (failures.length > 0)
          throw new Error(`${lab.logs()}\n${testCase.name} (${testCase.title}):\n${failures.join("\n")}`);
        flows += testCase.flows.length;
      }
      progress(`${cases.length} cases, ${flows} flows passed`);
    } finally {
      await lab.stop();
    }
    return { cases: cases.length, flows, wrong: 0 };
  },
};
