import { readFileSync } from "node:fs";
import { join } from "node:path";
import { mismatches, probesFor } from "../harness/lab/cells.ts";
import { LabSession } from "../harness/lab/session.ts";
import { writeManifest } from "../harness/lab/write-manifest.ts";
import { loadSemanticsCases, type SemanticsCase } from "../harness/oracles/semantics-cases.ts";
import { WORK_DIR } from "../harness/lab/guarded-fixture.ts";
import type { Scenario } from "./scenario.ts";

const MANIFESTS: string = join(WORK_DIR, "manifests");

/** The world stays; the case's own manifests take the place of those of the case before. */
function showCase({ manifests }: SemanticsCase): void {
  const [world, own] = manifests;
  if (world === undefined || own === undefined) throw new Error("A case has a world and manifests of its own");
  writeManifest(join(MANIFESTS, "world.yaml"), readFileSync(world, "utf8"));
  writeManifest(join(MANIFESTS, "case.yaml"), readFileSync(own, "utf8"));
}

function wrongFlows({ cluster: { network, prober } }: LabSession, one: SemanticsCase): Promise<string[]> {
  const hasIPv4 = (pod: string) => network.pod(pod)?.plan.addresses.some(({ family }) => family === 4) === true;
  const probes = one.flows.flatMap((flow) => {
    const family = flow.ipVersion ?? (hasIPv4(flow.from) && hasIPv4(flow.to) ? 4 : 6);
    const first = probesFor(network, [{ ...flow, connects: flow.verdict === "allow" }], [family]).slice(0, 1);
    return first.map((probe) => ({ ...probe, what: `${one.flowFile}:${flow.line}: ${probe.what}` }));
  });
  return mismatches(prober, probes);
}

export const semanticsKernel: Scenario = {
  name: "semantics-kernel",
  summary: "the hand-written cases of Calico's semantics (tiers, sets, named ports, ...) through real packets",
  async run({ progress }) {
    const cases = loadSemanticsCases().filter(({ explainOnly }) => !explainOnly);
    const first = cases[0];
    if (first === undefined) throw new Error("There are no cases");
    showCase(first);
    const session = await LabSession.start({ workDir: WORK_DIR, manifestDir: MANIFESTS });
    let flows = 0;
    try {
      for (const one of cases) {
        showCase(one);
        await session.refresh();
        const wrong = await wrongFlows(session, one);
        if (wrong.length > 0)
          throw new Error(`${session.cluster.logs()}\n${one.name} (${one.title}):\n${wrong.join("\n")}`);
        flows += one.flows.length;
      }
      progress(`${cases.length} cases, ${flows} flows, all as written`);
    } finally {
      await session.stop();
    }
    return { cases: cases.length, flows, wrong: 0 };
  },
};
