import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { FelixConfig } from "@bulrush/config";
import { testConfig } from "@bulrush/dataplane/testing";
import { silentLogger } from "@bulrush/runtime";
import { kernelTests, tempDirectory } from "@bulrush/testkit";
import { update } from "../testing/agent-rig.ts";
import { closeWorkloads, recordAbsenceOfPolicy } from "./cold-start.ts";
import { SCOPE_FILE } from "./state-files.ts";

const NO_POLICY = update({ type: "Scope" }, { namespaces: [], clusterHasNoPolicy: true });
const HAS_POLICY = update({ type: "Scope" }, { namespaces: [] });

function blocksAfterReboot(config: FelixConfig): boolean {
  execFileSync("nft", ["flush", "ruleset"]);
  closeWorkloads(config, silentLogger);
  return execFileSync("nft", ["list", "ruleset"], { encoding: "utf8" }).includes("drop");
}

kernelTests(import.meta.filename, () => {
  test("a restart during the startup block leaves the rules for the pod CIDR in place", () => {
    const config = testConfig({ StateDir: tempDirectory() });
    const scope = { interfacePrefixes: ["cali"], podCidrs: ["10.65.0.0/24"] };
    writeFileSync(join(config.StateDir, SCOPE_FILE), JSON.stringify(scope));
    assert.equal(blocksAfterReboot(config), true);
    const rulesWithHandles = (): string => execFileSync("nft", ["--handle", "list", "ruleset"], { encoding: "utf8" });
    const before = rulesWithHandles();
    assert.match(before, /10\.65\.0\.0\/24/);
    closeWorkloads(config, silentLogger);
    assert.equal(rulesWithHandles(), before);
  });

  test("a corrupt saved scope still blocks the configured interfaces", () => {
    const config = testConfig({ StateDir: tempDirectory() });
    writeFileSync(join(config.StateDir, SCOPE_FILE), JSON.stringify({ interfacePrefixes: [], podCidrs: ["none"] }));
    assert.equal(blocksAfterReboot(config), true);
  });

  test("a cold start blocks workloads unless Typha last said that the cluster has no policy", () => {
    const config = testConfig({ StateDir: tempDirectory() });
    const listener = recordAbsenceOfPolicy(config, silentLogger);
    assert.equal(blocksAfterReboot(config), true);

    listener.onUpdates?.([NO_POLICY]);
    listener.onInSync?.();
    assert.equal(blocksAfterReboot(config), false);
    assert.equal(blocksAfterReboot({ ...config, AlwaysFailClosed: true }), true);

    listener.onUpdates?.([HAS_POLICY]);
    assert.equal(blocksAfterReboot(config), true);

    listener.onUpdates?.([NO_POLICY]);
    const withoutTypha = recordAbsenceOfPolicy(config, silentLogger);
    withoutTypha.onInSync?.();
    assert.equal(blocksAfterReboot(config), true);
  });
});
