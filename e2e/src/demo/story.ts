/** The demo's second part. It takes the sample's shop from no policy to enforced policies, with the commands of docs/how-to/adopt-policy.md. */
import assert from "node:assert/strict";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import type { CliResult } from "@bulrush/ctl/testing";
import type { FlowRecord } from "@bulrush/proto/flows";
import { waitFor } from "@bulrush/testkit";
import type { DemoCluster } from "./demo-cluster.ts";
import { print } from "./print.ts";

/** The sample's hand-written policies for the shop. The demo starts without them, and saves its draft under this name. */
const SHOP_POLICY = "30-shop-policy.yaml";
/** For machines without namespaces: the output of `bulrushctl flows -n shop -o json` in step 1, one flow per line. */
const SAVED_RECORD = join(import.meta.dirname, "recorded-flows.jsonl");

/** The connections that the sample's pods open, as `FROM TO PROTOCOL/PORT`. */
export const SAMPLE_TRAFFIC: readonly string[] = [
  "lab/intern shop/web TCP/8080",
  "shop/web infra/dns UDP/53",
  "shop/web shop/api TCP/9000",
  "shop/api infra/dns UDP/53",
  "shop/api shop/db TCP/5432",
  "infra/prometheus shop/api TCP/9102",
];

/** Copies the sample without the shop's policies. */
export function copySample(sample: string, directory: string): void {
  cpSync(sample, directory, { recursive: true, filter: (path) => !path.endsWith(SHOP_POLICY) });
}

async function recordTraffic(cluster: DemoCluster): Promise<void> {
  await cluster.flows(SAMPLE_TRAFFIC);
  const isRecorded = async (): Promise<void> => {
    const { out, err, code } = await cluster.bulrushctl([
      "flows",
      "-n",
      "shop",
      "-o",
      "json",
      ...cluster.adminOption(),
    ]);
    assert.equal(code, 0, err);
    const answered = (JSON.parse(out) as FlowRecord).flows.filter((flow) => flow.answered > 0);
    assert.ok(answered.length >= 2 * SAMPLE_TRAFFIC.length, `Only ${answered.length} flows are recorded`);
  };
  await waitFor("both ends to record each connection", isRecorded, { intervalMs: 250 });
}

/**
 * Runs the five steps, and returns the result of `test`, which runs while the change is unconfirmed.
 *
 * @param directory The result of {@link copySample}, which the cluster has loaded.
 */
export async function tellStory<T>(cluster: DemoCluster, directory: string, test: () => Promise<T>): Promise<T> {
  const draft = join(directory, SHOP_POLICY);
  const record = cluster.hasKernel ? cluster.adminOption() : ["--flows", SAVED_RECORD];
  /** Prints a command and runs it. Returns its result, and throws if it fails. */
  const execute = async (command: string, source: readonly string[]): Promise<CliResult> => {
    print(`$ bulrushctl ${command}`, "cyan");
    const words = command.replace(/ >.*/, "").split(" ");
    const args = words.map((word) => (word === SHOP_POLICY ? draft : word));
    const result = await cluster.bulrushctl([...args, ...source]);
    assert.equal(result.code, 0, `bulrushctl ${args[0]} exited with ${result.code}:\n${result.out}${result.err}`);
    return result;
  };
  const run = async (command: string, source: readonly string[] = []): Promise<void> => {
    const { out, err } = await execute(command, source);
    print(`${out}${err}`.trimEnd());
  };

  print("\nADOPTION. Five steps take the namespace shop from no policy to enforced policies.", "bold");
  print("\n1. Observe. The nodes report their pods' connections.", "bold");
  if (cluster.hasKernel) await recordTraffic(cluster);
  else print("No pods run here, so the commands read a saved record of this demo with --flows.");
  await run("flows -n shop", record);

  print("\n2. Suggest. Draft a policy for each workload from the record.", "bold");
  const { out: yaml, err: notes } = await execute(`suggest -n shop > ${SHOP_POLICY}`, record);
  writeFileSync(draft, yaml);
  for (const line of notes.split("\n")) if (line.startsWith("warning:")) print(line);
  const policies = yaml.split("---\n");
  const example = policies.find((policy) => policy.startsWith("# Workload db\n"));
  print(`The draft has ${policies.length} policies. This is the one for the database:`);
  print(must(example, "the database's policy").trimEnd());

  print("\n3. Check. Replay the record against the draft.", "bold");
  await run(`diff --live -f ${SHOP_POLICY} --recorded-only`, record);

  print("\n4. Apply with a deadline, and test every connection between the pods.", "bold");
  await run(`apply -f ${SHOP_POLICY} --confirm-within 10m`);
  await cluster.readDatastore();
  await cluster.waitForSync();
  const result = await test();

  print("\n5. Confirm. Otherwise, every node would revert the change at the deadline.", "bold");
  await run("confirm");
  await cluster.readDatastore();
  return result;
}
