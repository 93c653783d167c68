import { readFile } from "node:fs/promises";
import { dirname, isAbsolute, join } from "node:path";
import { decodeText, messageOf } from "@bulrush/base";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { inputError, usageError } from "../errors.ts";
import { explainerFor } from "../flow/explain-input.ts";
import { policyReader } from "../flow/find-source.ts";
import { namespaceOfEnds } from "../flow/kubectl-names.ts";
import { summarizeInvalid } from "../input/manifests.ts";
import { readAnalysisState, requireEndpoints } from "../input/repository.ts";
import { readClusterState, type EvaluatedState, STATE_OPTIONS } from "../input/cluster-state.ts";
import { printValue, withOutputFormat } from "../output/format.ts";
import { junitXml, summaryText, testRecord, testText } from "../policy-test/report.ts";
import { runTest, type TestResult } from "../policy-test/run-tests.ts";
import { readTestFile, type TestFile } from "../policy-test/test-file.ts";

export const testCommand: Command = withOutputFormat({
  usage: ["test FILE [-f PATH | --live] [-o FORMAT]"],
  description: [
    "Run policy unit tests. Each connection in FILE (YAML or JSON) is evaluated with the agents' calculation graph and compared with its expected verdict. Resources come from -f, from the datastore (--live), or from the file's `manifests` paths, which are relative to FILE.",
    '`from` and `to` accept the same values as in explain, and lists expand to every combination. `protocol` defaults to tcp; `sourcePort`, `icmpType`, `icmpCode` and `ipVersion` are optional. `by` is the expected cause: the text that explain prints after "by", a policy as NAMESPACE/NAME or NAME, or `default` if no policy decides. With `expect: deny`, it can be a NetworkPolicy that isolates the pod. A policy can be followed by a rule, as in `shop/db ingress[0]`. For Calico policies, `by` can also end with ` (tier NAME)`, or be profile/NAME, or `tier NAME` for a tier\'s default action. `egress` and `ingress` set expectations for one side. `staged` is the expected verdict with staged policies enforced.',
    "A flow that cannot be evaluated, for example from an unknown pod, fails its test. Exits with 0 if all tests pass, 1 if any fails, and 2 if the tests cannot run, a manifest is invalid, or there is no pod or host endpoint. With --live, invalid resources are evaluated as the agents enforce them.",
  ],
  sample: [
    "manifests: [cluster/, policies.yaml]",
    "tests:",
    "- name: only the web reaches the database",
    "  from: shop/web",
    "  to: shop/db",
    "  port: 5432",
    "  expect: allow",
    "  by: shop/db-only-from-web",
    "- from: [other/guest, 203.0.113.7]",
    "  to: shop/db",
    "  ports: [5432, 22]",
    "  expect: deny",
    "  ingress: { expect: deny, by: shop/db-only-from-web }",
  ],
  hasPositionals: true,
  options: [...STATE_OPTIONS],
  formats: ["text", "json", "yaml", "junit"],
  examples: [
    { description: "Write a JUnit report for CI", command: "bulrushctl test policy-tests.yaml -o junit > report.xml" },
    { description: "Test the live cluster", command: "bulrushctl test policy-tests.yaml --live" },
    { description: "Test a directory of manifests", command: "bulrushctl test policy-tests.yaml -f cluster/" },
  ],
  failureCode: 2,
  async run(args, io, format) {
    const [path, ...extraArgs] = args.positionals;
    if (path === undefined || extraArgs.length > 0)
      throw usageError("Specify exactly one test file: bulrushctl test FILE");
    const bytes = await readFile(path).catch((error: unknown) => {
      throw inputError(`Cannot read "${path}": ${messageOf(error)}`, error);
    });
    const file = readTestFile(decodeText(bytes), path);
    const cluster = await readStateUnderTest(file, path, args, io);
    // Skipping an invalid policy could allow traffic that no test covers, so invalid manifests fail the run.
    const invalidSummary = summarizeInvalid(cluster.problems);
    if (invalidSummary !== undefined) throw inputError(`Cannot run the tests: ${invalidSummary}`);
    const explainer = explainerFor(cluster, await namespaceOfEnds(args, io));
    const read = policyReader(cluster, args, io);
    const results: TestResult[] = [];
    for (const test of file.tests) results.push(await runTest(test, explainer, read));
    const passed = results.filter((result) => result.passed).length;
    if (format === "text") {
      for (const result of results) await io.out.write(testText(result, io.out));
      await io.out.write(`\n${summaryText(results, io.out)}`);
    } else if (format === "junit") await io.out.write(junitXml(path, results));
    else {
      const tests = results.map((result) => testRecord(path, result));
      await printValue(io.out, format, { passed, failed: results.length - passed, tests });
    }
    return passed === results.length ? 0 : 1;
  },
});

/** Reads the cluster state from -f or --live, falling back to the manifests listed in the test file. */
async function readStateUnderTest(
  file: TestFile,
  path: string,
  args: Arguments,
  io: CommandIo,
): Promise<EvaluatedState> {
  if (args.has("file") || args.has("live")) return readClusterState(args, io);
  if (file.manifests.length === 0)
    throw usageError(`Nothing to test: specify -f PATH or --live, or "manifests" in ${path}`);
  const paths = file.manifests.map((manifest) => (isAbsolute(manifest) ? manifest : join(dirname(path), manifest)));
  return requireEndpoints(await readAnalysisState(paths, args, io));
}
