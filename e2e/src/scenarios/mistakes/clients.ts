/** Runs kubectl and bulrushctl as a policy's author does, and returns what they print. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { execa } from "execa";
import { REPOSITORY } from "../../harness/paths.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";

export const GLOBAL_POLICY = "globalnetworkpolicies.projectcalico.org";

interface Printed {
  readonly stdout: string;
  readonly stderr: string;
}

async function run(
  cluster: Cluster,
  command: readonly string[],
  input: object | undefined,
  expected: number,
): Promise<Printed> {
  const { enter, directory } = cluster.controlPlane;
  const options = { cwd: directory, input: input ? JSON.stringify(input) : "", reject: false };
  const { exitCode, stdout, stderr } = await execa(enter, ["timeout", "-k5", "6m", ...command], options);
  assert.equal(exitCode, expected, `${command.join(" ")} exited with ${exitCode}:\n${stdout}\n${stderr}`);
  return { stdout, stderr };
}

/** Runs kubectl with a manifest as standard input. Throws unless it exits with `expected`. */
export function kubectl(cluster: Cluster, args: string, input?: object, expected = 0): Promise<Printed> {
  return run(cluster, ["kubectl", ...args.split(" ")], input, expected);
}

/** Like {@link kubectl}, for bulrushctl. */
export function bulrushctl(cluster: Cluster, args: string, input?: object, expected = 0): Promise<Printed> {
  return run(cluster, [join(REPOSITORY, "node_modules/.bin/bulrushctl"), ...args.split(" ")], input, expected);
}

export function describe(cluster: Cluster, object: string): Promise<string> {
  return cluster.kubectl("describe", object);
}
