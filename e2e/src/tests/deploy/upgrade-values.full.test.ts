/** Upgrades the chart of 0.3.0, which inferred values from others, with the real Helm and API server. No hook runs. */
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
const REVOCATION = "--set=agent.terminateDeniedConnections=true";

describe("an upgrade from 0.3.0", { skip: skipWithoutKube() }, () => {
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

  test("stops until it has a value for an inferred alwaysFailClosed", async () => {
    await helm("install", "bulrush", earlier, CONSENT, REVOCATION);
    for (const args of [["--reuse-values"], ["--reset-then-reuse-values"], [CONSENT, REVOCATION]])
      await assert.rejects(upgrade(...args), /agent.alwaysFailClosed needs a value/, args.join(" "));
    for (const value of ["true", "false"]) {
      const { env } = await upgrade("--reuse-values", `--set=agent.alwaysFailClosed=${value}`);
      assert.equal(env["FELIX_ALWAYSFAILCLOSED"] ?? "false", value);
    }
  });

  test("does not stop a release that never had it inferred", async () => {
    await helm("install", "bulrush", earlier, CONSENT);
    for (const args of [["--reset-then-reuse-values"], [CONSENT]]) {
      const { env } = await upgrade(...args);
      assert.deepEqual([env["FELIX_ALWAYSFAILCLOSED"], env["FELIX_CNIGATEENABLED"]], [undefined, "true"]);
    }
  });

  test("with --reuse-values, requires validation, and names the old defaults that it keeps", async () => {
    await helm("install", "bulrush", earlier);
    const { isValidationRequired, notes } = await upgrade("--reuse-values");
    assert.ok(isValidationRequired);
    for (const value of ["cniGate.enabled", "startupTaint.enabled", "agent.terminateDeniedConnections"])
      assert.ok(notes.includes(`--set ${value}=true`), value);
  });
});
