import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { seededRandom } from "@bulrush/base";
import { type ProcessIo, main } from "@bulrush/ctl";
import { loadManifests } from "@bulrush/datastore/manifests";
import { convertResources } from "@bulrush/convert";
import { isObject, LAST_TIER, type Resource, type Update, validateResource } from "@bulrush/model";
import { decodeServerMessage, encodeMessage, ProtoError } from "@bulrush/proto";
import { IS_LONG, SEED } from "@bulrush/testkit";
import { FlowEvaluator } from "../../harness/lab/verdicts.ts";
import { allFlows } from "../../harness/lab/matrix.ts";
import { planLab } from "../../harness/lab/plan.ts";
import { loadSemanticsCases } from "../../harness/oracles/semantics-cases.ts";
import { generateMutations } from "./mutate.ts";
import { REPOSITORY } from "../../harness/paths.ts";

const TESTDATA: string = join(REPOSITORY, "e2e/testdata");

async function* streamOf(text: string): AsyncGenerator<Uint8Array> {
  yield Buffer.from(text);
}

async function read(text: string): Promise<readonly Resource[]> {
  const { resources } = await loadManifests("-", { stdin: streamOf(text) });
  return resources.map(({ resource }) => resource);
}

const BASE_RESOURCES: readonly Resource[] = await read(readFileSync(join(TESTDATA, "semantics", "base.yaml"), "utf8"));
const HOSTNAME: string = BASE_RESOURCES.find(({ kind }) => kind === "Node")?.metadata.name ?? "";
const SAMPLES: readonly Resource[] = await read(readFileSync(join(TESTDATA, "bad-input", "samples.yaml"), "utf8"));

/** Encodes and decodes each update with the sync protocol. Throws if an encoded update cannot be decoded. */
function sendAndReceive(updates: readonly Update[]): void {
  for (const { path, value, revision } of updates) {
    let frame: Buffer;
    try {
      frame = encodeMessage({ type: "snapshot", kvs: [{ path, value, revision, updateType: "new" }] });
    } catch (error) {
      // A ProtoError is acceptable here: Typha drops and logs an update that it cannot encode.
      assert.ok(error instanceof ProtoError, String(error));
      continue;
    }
    decodeServerMessage(frame);
  }
}

const SILENT: ProcessIo["out"] = {
  write: () => Promise.resolve(),
  flush: () => Promise.resolve(),
  terminal: false,
  style: (_style, text) => text,
};

/** Runs the resources through the calculation graph and the ruleset renderer, propagating any exception. */
async function render(resources: readonly Resource[]): Promise<void> {
  const stdin = streamOf(JSON.stringify({ apiVersion: "v1", kind: "List", items: resources }));
  await main(["debug", "render", "-f", "-", "--hostname", HOSTNAME], { out: SILENT, err: SILENT, stdin, env: {} });
}

test(`mutated fields never crash validation, conversion, encoding or rendering (seed ${SEED})`, async () => {
  const random = seededRandom(SEED);
  let count = 0;
  for (const { resource, name } of generateMutations([...SAMPLES, ...BASE_RESOURCES], "", IS_LONG ? 1 : 0.05, random)) {
    try {
      for (const parsed of await read(JSON.stringify(resource))) {
        validateResource(parsed);
        sendAndReceive(convertResources([parsed]).updates);
      }
      await render([...BASE_RESOURCES, resource]);
    } catch (error) {
      throw new Error(`${name}: ${(error as Error).stack}`);
    }
    count++;
  }
  assert.ok(count > 300, `${count} mutations`);
});

/** Returns the verdict of every pod-to-pod flow, and the names of the invalid resources. */
function evaluateFlows(resources: readonly Resource[]): {
  readonly verdicts: ReadonlyMap<string, string>;
  readonly invalidNames: ReadonlySet<string>;
  readonly usesLastTier: boolean;
} {
  const { updates, problems } = convertResources(resources);
  const evaluator = new FlowEvaluator();
  evaluator.update(updates);
  const flows = allFlows(planLab(resources, updates).pods);
  return {
    verdicts: new Map(
      flows.map((flow) => [
        `${flow.from.name} -> ${flow.to.name} ${flow.protocol}/${flow.port}`,
        evaluator.explainPodFlow(flow).verdict,
      ]),
    ),
    invalidNames: new Set(problems.filter(({ severity }) => severity === "error").map(({ name }) => name ?? "")),
    usesLastTier: updates.some(({ value }) => isObject(value) && "tier" in value && value.tier === LAST_TIER),
  };
}

test(`an invalid policy never allows a flow that its valid original denies (seed ${SEED})`, async () => {
  const random = seededRandom(SEED);
  let count = 0;
  for (const { name: caseName, manifests, reportsProblems } of loadSemanticsCases()) {
    if (reportsProblems) continue;
    const resources: Resource[] = [];
    for (const file of manifests) resources.push(...(await read(readFileSync(file, "utf8"))));
    // Skip ClusterNetworkPolicy, because its upstream API defines its own handling of invalid rules.
    const policies = resources.filter(
      ({ apiVersion, kind }) => kind.endsWith("NetworkPolicy") && !apiVersion.startsWith("policy."),
    );
    const baseline = evaluateFlows(resources);
    const mutations = generateMutations(policies, "spec", IS_LONG ? 0.5 : 0.012, random);
    for (const { original, path, resource, name } of mutations) {
      // A spec that is replaced by another object is a different policy, which selects the default tier.
      // So is a list of one object, which is read as a spec with a stray dash.
      if (path.length === 1 && [resource.spec ?? {}].flat().some(isObject)) continue;
      const [parsed] = await read(JSON.stringify(resource));
      assert.ok(parsed !== undefined, `${caseName}: ${name}: the loader dropped the resource`);
      const others = resources.filter((other) => other !== original);
      const { verdicts, invalidNames, usesLastTier } = evaluateFlows([...others, parsed]);
      if (!invalidNames.has(original.metadata.name)) continue;
      count++;
      // An allow-only policy whose scope is unknown yields to the policies that its end-of-tier deny preceded.
      const yields = usesLastTier && !/"(Deny|Pass)"/i.test(JSON.stringify(original.spec));
      const limits = yields ? [baseline, evaluateFlows(others)] : [baseline];
      for (const [flow, verdict] of verdicts)
        assert.ok(
          verdict === "deny" || limits.some((limit) => limit.verdicts.get(flow) === "allow"),
          `${caseName}: ${name}: wrongly allows ${flow}`,
        );
    }
  }
  assert.ok(count > 60, `Only ${count} mutations were invalid`);
});
