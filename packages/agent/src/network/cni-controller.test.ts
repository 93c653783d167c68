import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, test } from "node:test";
import { type FelixConfig, loadFelixConfig } from "@bulrush/config";
import { HealthAggregator, silentLogger } from "@bulrush/service";
import { ManualClock, tempDirectory, waitFor } from "@bulrush/testkit";
import { writeGatedCopy } from "./cni-config.ts";
import { CniController } from "./cni-controller.ts";
import { removeCniFiles } from "./remove-cni-files.ts";
import { installStandardPlugins } from "./standard-plugins.ts";

const GATE = { type: "bulrush-gate" };
const FLANNEL = { cniVersion: "0.3.1", name: "cbr0", plugins: [{ type: "flannel" }, { type: "portmap" }] };
const GATED_FLANNEL = { ...FLANNEL, plugins: [...FLANNEL.plugins, GATE] };

describe("CNI files", { timeout: 120_000 }, () => {
  const clock = new ManualClock();
  let dir: string;
  let config: FelixConfig;
  let health: HealthAggregator;
  let controller: CniController | undefined;

  beforeEach(() => {
    dir = tempDirectory();
    for (const name of ["conf", "bin", "image"]) mkdirSync(join(dir, name));
    const env = {
      FELIX_CNIGATEENABLED: "true",
      FELIX_CNICONFDIR: join(dir, "conf"),
      FELIX_CNIBINDIR: join(dir, "bin"),
      FELIX_CNIGATEFILE: join(dir, "gate"),
    };
    config = loadFelixConfig({ env, fileText: undefined, fileName: "" }).values;
    write("10-flannel.conflist", FLANNEL);
  });
  afterEach(async () => {
    await controller?.stop();
  });

  const list = (name: string): string[] =>
    readdirSync(join(dir, name))
      .filter((file) => !file.endsWith(".tmp"))
      .sort();
  const write = (name: string, value: unknown): void => writeFileSync(join(dir, "conf", name), JSON.stringify(value));
  const active = (): typeof FLANNEL => JSON.parse(readFileSync(join(dir, "conf", list("conf")[0] ?? ""), "utf8"));
  const reports = (text: RegExp) =>
    waitFor(() => text.test(JSON.stringify(health.rows())), { onRetry: () => clock.advance(1000), intervalMs: 5 });

  async function start(hadRules: boolean): Promise<CniController> {
    await controller?.stop();
    health = new HealthAggregator(clock);
    controller = new CniController({ config, env: {}, clock, health, logger: silentLogger, hadRules });
    return controller;
  }

  async function startOpen(): Promise<void> {
    (await start(false)).onDataplane({ msg: "DataplaneInSync" });
    await waitFor(() => health.summary().ready, { onRetry: () => clock.advance(1000), intervalMs: 5 });
  }

  test("adds a closed gate before the first ruleset", async () => {
    await start(false);
    await reports(/first ruleset/);
    assert.deepEqual([active(), existsSync(config.CNIGateFile)], [GATED_FLANNEL, false]);
  });

  test("keeps the gate open across a restart only if the kernel still has rules", async () => {
    await startOpen();
    for (const hadRules of [true, false]) {
      await start(hadRules);
      await reports(/first ruleset/);
      assert.equal(existsSync(config.CNIGateFile), hadRules);
    }
  });

  test("keeps the gate when the CNI deletes its file and rewrites it while the agent is down", async () => {
    await startOpen();
    rmSync(join(dir, "conf/10-flannel.conflist"));
    await reports(/No CNI configuration/);
    await controller?.stop();
    write("10-flannel.conflist", FLANNEL);
    assert.deepEqual(active(), GATED_FLANNEL);
  });

  test("follows a rewritten configuration and a new .conf file that takes precedence", async () => {
    await startOpen();
    write("10-flannel.conflist", { ...FLANNEL, name: "renamed" });
    await waitFor(() => active().name === "renamed", { onRetry: () => clock.advance(1000), intervalMs: 5 });
    const single = { cniVersion: "0.4.0", name: "net", type: "bridge" };
    write("00-a.conf", single);
    await reports(/added to 00-a.conf/);
    assert.deepEqual(active(), { cniVersion: "0.4.0", name: "net", plugins: [single, GATE] });
    assert.equal(list("conf").length, 3);
  });

  test("names an invalid configuration and keeps the last valid copy", async () => {
    await startOpen();
    write("10-flannel.conflist", { plugins: 1 });
    await reports(/10-flannel.conflist.*plugins/);
    assert.deepEqual([active(), health.summary().ready], [GATED_FLANNEL, false]);
  });

  test("keeps a plugin that a service mesh appended", async () => {
    const extended = { ...FLANNEL, plugins: [...GATED_FLANNEL.plugins, { type: "istio-cni" }] };
    write("10-flannel-bulrush-gate.conflist", extended);
    await writeGatedCopy(config.CNIConfDir, "10-flannel.conflist");
    assert.deepEqual(active(), extended);
  });

  test("removes the gate from the configuration when it is turned off", async () => {
    await startOpen();
    config = { ...config, CNIGateEnabled: false };
    await (await start(true)).stop();
    assert.deepEqual(active(), FLANNEL);
  });

  test("cleanup removes the gate and is idempotent", async () => {
    await startOpen();
    await controller?.stop();
    await removeCniFiles(config);
    assert.deepEqual([list("conf"), list("bin"), existsSync(config.CNIGateFile)], [["10-flannel.conflist"], [], false]);
    assert.deepEqual(await removeCniFiles(config), []);
  });

  async function install(version: string): Promise<void> {
    for (const name of ["ptp", "host-local", "portmap", "loopback"]) writeFileSync(join(dir, "image", name), version);
    await installStandardPlugins(join(dir, "image"), config.CNIBinDir);
  }

  test("upgrades and removes only the plugins that it installed", async () => {
    rmSync(join(dir, "conf/10-flannel.conflist"));
    symlinkSync("/nonexistent", join(dir, "bin/loopback"));
    await install("v1");
    writeFileSync(join(dir, "bin/portmap"), "theirs");
    await install("v2");
    assert.deepEqual(
      ["ptp", "portmap"].map((name) => readFileSync(join(dir, "bin", name), "utf8")),
      ["v2", "theirs"],
    );
    await removeCniFiles(config);
    assert.deepEqual(list("bin"), ["loopback", "portmap"]);
  });

  test("cleanup leaves the standard plugins to another CNI", async () => {
    await install("v1");
    await removeCniFiles(config);
    assert.deepEqual(list("bin"), ["host-local", "loopback", "portmap", "ptp"]);
  });
});
