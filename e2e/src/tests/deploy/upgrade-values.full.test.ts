/** Upgrades the earlier release with each way of keeping its values, with the real Helm and API server. No hook runs. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, afterEach, before, describe, test } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { helmBinary } from "@bulrush/testkit/tools/programs";
import { execa } from "execa";
import { EARLIER } from "../../harness/earlier-release.ts";
import { skipWithoutKube } from "../../harness/kube/binaries.ts";
import { KubeServer } from "../../harness/kube/kube-server.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { CHART, containerOf, envOf, parseObjects } from "./chart.ts";

const CONSENT = "--set=admissionPolicies.mirrorPodConsent=true";
const REUSE_FLAGS = ["--reuse-values", "--reset-then-reuse-values"];

describe(`an upgrade from ${EARLIER.version}`, { skip: skipWithoutKube() }, () => {
  let kube: KubeServer;
  let earlier: string;
  before(async () => {
    kube = await KubeServer.start();
    const directory = tempDirectory();
    await execa({ cwd: REPOSITORY })`git archive ${EARLIER.commit} deploy/helm`.pipe`tar -x -C ${directory}`;
    earlier = join(directory, "deploy/helm/bulrush");
  });
  afterEach(() => helm("uninstall", "bulrush"));
  after(() => kube.stop());

  async function helm(...args: string[]): Promise<string> {
    const env = { KUBECONFIG: kube.kubeconfig, KUBECACHEDIR: kube.directory };
    return (await execa(await helmBinary(), [...args, "--namespace=kube-system", "--no-hooks"], { env })).stdout;
  }

  async function upgrade(...args: string[]) {
    const { manifest, info } = JSON.parse(
      await helm("upgrade", "bulrush", CHART, "--dry-run=server", "-ojson", ...args),
    );
    const env = envOf(containerOf(parseObjects(manifest), "bulrush-agent"));
    return {
      env,
      notes: info.notes as string,
      isValidationRequired: manifest.includes("require-validation.bulrush.io"),
    };
  }

  for (const [state, values, expected] of [
    ["unset", [], undefined],
    ["null", ["--set=agent.alwaysFailClosed=null"], undefined],
    ["true", ["--set=agent.alwaysFailClosed=true"], "true"],
  ] as const)
    test(`keeps the guards of a release whose alwaysFailClosed is ${state}`, async () => {
      await helm("install", "bulrush", earlier, CONSENT, ...values);
      for (const flag of REUSE_FLAGS) {
        const { env, isValidationRequired } = await upgrade(flag);
        assert.deepEqual([env["FELIX_ALWAYSFAILCLOSED"], env["FELIX_CNIGATEENABLED"]], [expected, "true"], flag);
        assert.ok(isValidationRequired, flag);
      }
    });

  test("names the guards that the reused values turn off", async () => {
    const guards = ["cniGate.enabled", "startupTaint.enabled", "agent.terminateDeniedConnections"];
    await helm("install", "bulrush", earlier, ...guards.map((guard) => `--set=${guard}=false`));
    for (const flag of REUSE_FLAGS) {
      const { notes } = await upgrade(flag);
      for (const guard of guards) assert.ok(notes.includes(`--set ${guard}=true`), `${flag} ${guard}`);
    }
  });
});
