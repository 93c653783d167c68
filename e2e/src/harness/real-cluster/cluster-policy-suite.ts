/** The ClusterNetworkPolicy conformance suite. "Conformance" in e2e/README.md lists the adaptations that this file makes. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { cached } from "@bulrush/testkit/tools/cache";
import { goEnvironment } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { POLICY_API_MODULE, policyApiDirectory } from "../kube/policy-api.ts";
import type { Cluster } from "./cluster.ts";
import { AGNHOST_IMAGE } from "./images.ts";

const SKIPPED_PROBE = "Skipped an SCTP probe";

const SKIP_SCTP = `
	if protocol == "sctp" {
		t.Log("${SKIPPED_PROBE}")
		return
	}
`;

/** Edits of upstream's files, as path, pattern and replacement. */
const ADAPTATIONS: readonly (readonly [file: string, pattern: RegExp, replacement: string])[] = [
  // Without SCTP sockets these containers would exit, and their pods would never become ready.
  ["base/manifests.yaml", /^ +- name: .*\n +image: .*\n +command: .*agnhost porter.*\n +env:\n.*SCTP.*\n.*\n/gm, ""],
  ["base/manifests.yaml", /registry\.k8s\.io\/e2e-test-images\/agnhost:\S+/g, AGNHOST_IMAGE],
  ["base/manifests.yaml", /\/bin\/bash/g, "/bin/sh"],
  ["utils/kubernetes/helper.go", /^func PokeServer\(.*\{$/gm, `$&${SKIP_SCTP}`],
];

/** Builds the adapted suite on first use, and returns the path of the test binary. */
export async function buildClusterPolicySuite(): Promise<string> {
  const files = readdirSync(POLICY_API_MODULE).map((file) => join(POLICY_API_MODULE, file));
  const inputs = [...files.map((file) => readFileSync(file)), ADAPTATIONS.join()];
  const directory = await cached("cluster-policy", inputs, async (cwd) => {
    const run = execa({ cwd, env: goEnvironment(), timeout: 20 * 60_000 });
    await run`cp ${files} .`;
    await run`cp -r --no-preserve=mode ${await policyApiDirectory()} upstream`;
    for (const [file, pattern, replacement] of ADAPTATIONS) {
      const path = join(cwd, "upstream/conformance", file);
      const text = readFileSync(path, "utf8");
      assert.ok(text.search(pattern) >= 0, `Cannot adapt ${file}: nothing matches ${pattern}`);
      writeFileSync(path, text.replaceAll(pattern, replacement));
    }
    await run`go mod edit -replace sigs.k8s.io/network-policy-api=./upstream`;
    await run`go test -trimpath ${"-ldflags=-s -w"} -vet=off -c -o suite.test .`;
  });
  return join(directory, "suite.test");
}

/** Installs upstream's CRD with all features. Call it before installing the chart, which then keeps that CRD. */
export async function installUpstreamCrd(cluster: Cluster): Promise<void> {
  const crd = "config/crd/experimental/policy.networking.k8s.io_clusternetworkpolicies.yaml";
  await cluster.kubectl("create", "-f", join(await policyApiDirectory(), crd));
}

/** Runs the suite and returns the numbers of tests that passed and of skipped SCTP probes. Throws if a test fails. */
export async function runClusterPolicySuite(
  { controlPlane }: Cluster,
  binary: string,
): Promise<{ passed: number; skippedProbes: number }> {
  const run = execa({ stdin: "ignore", stdout: ["pipe", process.stderr], stderr: 2 });
  const { stdout } = await run`${controlPlane.enter} ${binary} -test.v -test.timeout=1h`;
  const passed = [...stdout.matchAll(/--- PASS: TestConformance\/\w+ /g)];
  return { passed: passed.length, skippedProbes: stdout.split(SKIPPED_PROBE).length - 1 };
}
