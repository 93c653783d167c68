import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterEach, beforeEach, describe, test } from "node:test";
import { type FelixConfig, loadFelixConfig } from "@bulrush/config";
import { NOT_ASSESSED } from "@bulrush/dataplane";
import { formatKey, uidHash } from "@bulrush/model";
import { HealthAggregator, silentLogger } from "@bulrush/runtime";
import { ManualClock, tempDirectory, waitFor } from "@bulrush/testkit";
import { nodeReport } from "../report/typha-reports.ts";
import { CniController } from "./cni-controller.ts";
import { removeCniFiles } from "./remove-cni-files.ts";
import { installStandardPlugins } from "./standard-plugins.ts";

const FLANNEL = { cniVersion: "0.3.1", name: "cbr0", plugins: [{ type: "flannel" }, { type: "portmap" }] };
const UID = "6f1d7c52-0b1e-4c0a-9d57-3a8e5b1f2c44";
const COPY = "10-flannel-bulrush-gate.conflist";

describe("CNI files", { timeout: 120_000 }, () => {
  const clock = new ManualClock();
  let dir: string;
  let config: FelixConfig;
  let gate: { type: string; gateFile: string };
  let gatedFlannel: typeof FLANNEL;
  let health: HealthAggregator;
  let controller: CniController | undefined;

  let isPaused: boolean;
  let syncProblem: string | undefined;
  const agent = { isPaused: () => isPaused, syncProblem: () => syncProblem };

  beforeEach(() => {
    isPaused = false;
    syncProblem = undefined;
    dir = tempDirectory();
    for (const name of ["conf", "bin", "image", "results"]) mkdirSync(join(dir, name));
    // These tests only copy the executables. The end-to-end suite runs them.
    writeFileSync(join(dir, "image/bulrush-gate"), "executable");
    // As on k3s, the plugins are symlinks to a directory that the agent's container does not have.
    for (const name of ["flannel", "portmap"]) symlinkSync("/nonexistent", join(dir, "bin", name));
    gate = { type: "bulrush-gate", gateFile: join(dir, "gate") };
    gatedFlannel = { ...FLANNEL, plugins: [...FLANNEL.plugins, gate] };
    const env = {
      FELIX_FELIXHOSTNAME: "node",
      FELIX_DATASTORETYPE: "kubernetes",
      FELIX_STATEDIR: join(dir, "state"),
      FELIX_CNIGATEENABLED: "true",
      FELIX_CNICONFDIR: join(dir, "conf"),
      FELIX_CNIBINDIR: join(dir, "bin"),
      FELIX_CNIRESULTDIR: join(dir, "results"),
      FELIX_CNIPLUGINSOURCEDIR: join(dir, "image"),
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
  const reports = (pattern: RegExp) =>
    waitFor(() => pattern.test(JSON.stringify(health.rows())), { onRetry: () => clock.advance(1000), intervalMs: 5 });

  async function start(hadRules: boolean): Promise<CniController> {
    await controller?.stop();
    health = new HealthAggregator(clock);
    controller = new CniController({ config, env: {}, clock, health, logger: silentLogger, hadRules, ...agent });
    return controller;
  }

  async function startOpen(): Promise<void> {
    (await start(false)).onDataplane({ msg: "DataplaneInSync" });
    await waitFor(() => health.summary().ready, { onRetry: () => clock.advance(1000), intervalMs: 5 });
  }

  /** Checks the configurations, that `status` gets a notice, and that the agent is ready unless it always fails closed. */
  function assertInactive(configs: string[]): void {
    const kinds = controller?.notices().map(({ kind }) => kind);
    assert.deepEqual([list("conf"), kinds], [configs, ["GateInactive"]]);
    assert.equal(health.summary().ready, !config.AlwaysFailClosed);
  }

  /** Sends Typha's scope, and waits as the agent does before it acknowledges that update. */
  async function announce(hasPolicy: boolean): Promise<void> {
    const value = hasPolicy ? { namespaces: [] } : { namespaces: [], clusterHasNoPolicy: true };
    controller?.onUpdates([
      { key: { type: "Scope" }, path: formatKey({ type: "Scope" }), value, revision: "", type: "updated" },
    ]);
    let isDone = false;
    void Promise.resolve(controller?.pendingWork()).then(() => (isDone = true));
    await waitFor(() => isDone, { onRetry: () => clock.advance(100), intervalMs: 5 });
  }

  function addPod(name: string, uid = UID): void {
    const key = {
      type: "WorkloadEndpoint",
      hostname: "node",
      orchestrator: "k8s",
      workload: `shop/${name}`,
      endpoint: "eth0",
    } as const;
    const value = { state: "active", name: "cali0", profile_ids: [], uid_hash: uidHash(uid) } as const;
    controller?.onUpdates([{ key, path: formatKey(key), value, revision: "", type: "new" }]);
  }

  /** Asks about a pod as the gate does. */
  function ask(name: string, uid = UID): Promise<string> {
    const socket = connect(join(dir, "gate.sock"));
    socket.write(`IgnoreUnknown=1;K8S_POD_NAMESPACE=shop;K8S_POD_NAME=${name};K8S_POD_UID=${uid}\n`);
    return text(socket);
  }

  const callGate = (): void => writeFileSync(join(dir, "gate.called"), "");

  /** Writes a result as CNI's library does, dated `seconds` from now. */
  function writeResult(id: string, network: object, seconds: number, argument = "K8S_POD_NAME"): string {
    const path = join(dir, "results", `cbr0-${id}-eth0`);
    const encoded = Buffer.from(JSON.stringify(network)).toString("base64");
    writeFileSync(
      join(dir, "result"),
      JSON.stringify({
        kind: "cniCacheV1",
        config: encoded,
        cniArgs: [
          ["K8S_POD_NAMESPACE", "shop"],
          [argument, id],
        ],
      }),
    );
    utimesSync(join(dir, "result"), new Date(), Date.now() / 1000 + seconds);
    renameSync(join(dir, "result"), path);
    return path;
  }

  /** Leaves the traces of a sandbox that containerd failed to set up. */
  function failSandbox(): void {
    writeFileSync(join(dir, "results/cni-loopback-a-lo"), "{}");
    rmSync(join(dir, "results/cni-loopback-a-lo"));
  }

  /** Waits until a complete pass has run after the current one, each later than any grace period. */
  async function settle(): Promise<void> {
    for (let pass = 0; pass < 3; pass++) {
      rmSync(config.CNIGateFile);
      await waitFor(() => existsSync(config.CNIGateFile), { onRetry: () => clock.advance(10_000), intervalMs: 5 });
    }
  }

  for (const [title, network, message] of [
    [
      "a plugin",
      { plugins: [{ type: "flannel" }, { type: "tuning" }] },
      /bin lacks the plugins tuning. Set cni.binDir/,
    ],
    ["an IPAM plugin", { plugins: [{ type: "flannel", ipam: { type: "dhcp" } }] }, /bin lacks the plugins dhcp\./],
    ["support for the CNI version", { cniVersion: "1.2.0" }, /cniVersion 1.2.0 is not supported/],
  ] as const)
    test(`removes its copy, reports that and is ready while ${title} is missing`, async () => {
      write(COPY, gatedFlannel);
      write("10-flannel.conflist", { ...FLANNEL, ...network });
      (await start(false)).onDataplane({ msg: "DataplaneInSync" });
      await reports(message);
      assertInactive(["10-flannel.conflist"]);
      write("10-flannel.conflist", FLANNEL);
      await reports(/and open/);
      assert.deepEqual(active(), gatedFlannel);
    });

  test("replaces a gate and a configuration that differ, and restores a deleted gate", async () => {
    const path = join(dir, "bin/bulrush-gate");
    writeFileSync(path, "#!/bin/sh");
    write(COPY, { ...FLANNEL, plugins: [...FLANNEL.plugins, { type: "bulrush-gate" }] });
    await startOpen();
    assert.deepEqual([readFileSync(path, "utf8"), active()], ["executable", gatedFlannel]);
    rmSync(path);
    await settle();
    assert.ok(existsSync(path));
  });

  test("reports use by the runtime only after the runtime has called the gate", async () => {
    await startOpen();
    await reports(/open; no pod has started since/);
    callGate();
    await reports(/open; used by the runtime/);
  });

  test("with AlwaysFailClosed, is unready from a pod that starts without the gate until one starts with it", async () => {
    config = { ...config, AlwaysFailClosed: true };
    await startOpen();
    const path = writeResult("a", FLANNEL, 60);
    await reports(/started a pod without the gate.*cni.confDir \(.*conf\)/);
    rmSync(path);
    await settle();
    assert.equal(health.summary().ready, false);
    writeResult("b", gatedFlannel, 70);
    await reports(/used by the runtime/);
    assert.equal(health.summary().ready, true);
  });

  test("ignores older pods, other programs' containers and invalid results", async () => {
    await startOpen();
    writeResult("old", FLANNEL, -60);
    writeResult("nerdctl", FLANNEL, 60, "NERDCTL_CNI_DHCP_HOSTNAME");
    for (const [index, content] of ["", '{"config":"', "null", '{"cniArgs":[["K8S_POD_NAME"]]}'].entries()) {
      const path = join(dir, "results", `cbr0-${index}-eth0`);
      writeFileSync(path, content);
      utimesSync(path, new Date(), Date.now() / 1000 + 60);
    }
    await settle();
    assert.match(health.summary().text, /no pod has started since/);
  });

  test("removes its copy if the runtime attaches a pod to a second configuration", async () => {
    await startOpen();
    const path = writeResult("a", FLANNEL, 0);
    renameSync(path, path.replace(/eth0$/, "eth1"));
    await reports(/max_conf_num/);
    assertInactive(["10-flannel.conflist"]);
  });

  test("removes its copy if a sandbox failed after it had joined the network twice", async () => {
    await startOpen();
    callGate();
    for (const name of ["cni-loopback-a-lo", "cbr0-a-eth1"]) writeFileSync(join(dir, "results", name), "{}");
    rmSync(join(dir, "results/cbr0-a-eth1"));
    await reports(/max_conf_num/);
    assertInactive(["10-flannel.conflist"]);
  });

  test("keeps its copy beside another program's container with two networks", async () => {
    const path = writeResult("a", FLANNEL, 0, "NERDCTL_CNI_DHCP_HOSTNAME");
    renameSync(path, path.replace(/eth0$/, "eth1"));
    await startOpen();
    assert.deepEqual(active(), gatedFlannel);
  });

  test("puts the gate behind the plugins of a list that keeps them in a directory", async () => {
    write("10-flannel.conflist", { cniVersion: "0.3.1", name: "cbr0" });
    mkdirSync(join(dir, "conf/cbr0"));
    for (const [i, plugin] of FLANNEL.plugins.entries()) write(`cbr0/${i}.conf`, plugin);
    await startOpen();
    assert.deepEqual(active(), { ...gatedFlannel, loadOnlyInlinedPlugins: true });
  });

  test("removes its copy if the runtime gives up a sandbox without calling the gate", async () => {
    await startOpen();
    failSandbox();
    await reports(/Gate removed.*did not call the gate.*cni.binDir \(.*bin\)/);
    assertInactive(["10-flannel.conflist"]);
  });

  test("removes its copy if the runtime cannot tear down an older pod", async () => {
    writeResult("old", FLANNEL, -60);
    writeFileSync(join(dir, "results/cni-loopback-old-lo"), "{}");
    await startOpen();
    addPod("old");
    rmSync(join(dir, "results/cni-loopback-old-lo"));
    await reports(/Gate removed/);
    assertInactive(["10-flannel.conflist"]);
  });

  test("removes its copy if the runtime cannot tear down a pod of the previous boot", async () => {
    write(COPY, gatedFlannel);
    writeResult("old", FLANNEL, -60);
    await startOpen();
    addPod("old");
    await reports(/Gate removed/);
    assertInactive(["10-flannel.conflist"]);
  });

  test("keeps its copy after a reboot beside the results of another program, and of a pod that is gone", async () => {
    write(COPY, gatedFlannel);
    writeResult("nerdctl", FLANNEL, -60, "NERDCTL_CNI_DHCP_HOSTNAME");
    writeResult("gone", FLANNEL, -60);
    await startOpen();
    await clock.advance(120_000);
    await settle();
    assert.deepEqual([active(), controller?.notices()], [gatedFlannel, []]);
  });

  test("admits the pods that it knows and static pods, with or without Typha, and holds the others", async () => {
    await startOpen();
    addPod("web");
    assert.match(await ask("new"), /has not received the pod/);
    syncProblem = "no Typha is ready";
    assert.deepEqual([await ask("web"), await ask("static", "0".repeat(32))], ["ok", "ok"]);
    assert.match(await ask("new"), /cannot learn of it \(no Typha is ready\).*bulrushctl pause node/);
    assert.match(await ask("web", UID.replace("6", "7")), /cannot learn of it/, "a successor with the same name");
  });

  test("leaves its socket for the gate to find, unless pods have a network without the agent", async () => {
    const isAsked = (): boolean => existsSync(join(dir, "gate.sock"));
    await startOpen();
    await controller?.stop();
    await assert.rejects(ask("web"), { code: "ECONNREFUSED" });
    await startOpen();
    await announce(false);
    assert.equal(isAsked(), false);
    await announce(true);
    assert.equal(isAsked(), true);
  });

  test("holds nothing while the node is paused, even before the first ruleset and if hardened", async () => {
    config = { ...config, AlwaysFailClosed: true };
    await startOpen();
    isPaused = true;
    const started = await start(false);
    await reports(/enforcement is paused/);
    assert.deepEqual([active(), list("").filter((name) => name.startsWith("gate"))], [FLANNEL, ["gate"]]);
    isPaused = false;
    started.onDataplane({ msg: "DataplaneInSync" });
    await reports(/and open/);
    assert.deepEqual(active(), gatedFlannel);
  });

  test("removes its copy if the gate refuses a pod although it is open, but not for a refusal before that", async () => {
    const refuse = (seconds: number): void => {
      writeFileSync(join(dir, "gate.refused"), "");
      utimesSync(join(dir, "gate.refused"), new Date(), Math.max(Date.now(), clock.nowMs()) / 1000 + seconds);
    };
    await startOpen();
    writeFileSync(join(dir, "gate.refused"), "");
    await settle();
    assert.deepEqual(active(), gatedFlannel);
    refuse(10);
    await reports(/the gate refused a pod/);
    assertInactive(["10-flannel.conflist"]);
  });

  test("reports a gate that a reboot has erased, until a boot finds it", async () => {
    const reboot = async (): Promise<void> => {
      await controller?.stop();
      for (const name of list("")) if (name.startsWith("gate")) rmSync(join(dir, name));
    };
    const messages = () => controller?.notices().map(({ message }) => message);
    await startOpen();
    assert.deepEqual(messages(), []);
    await reboot();
    rmSync(join(dir, "conf", COPY));
    await startOpen();
    assert.match(String(messages()), /missing from .* after the last reboot/);
    (await start(true)).onDataplane({ msg: "DataplaneInSync" });
    await reports(/and open/);
    assert.match(String(messages()), /after the last reboot/);
    await reboot();
    await startOpen();
    assert.deepEqual(messages(), []);
  });

  test("keeps its copy after a reboot if the runtime has leaked results, or calls the gate", async () => {
    write(COPY, gatedFlannel);
    writeResult("leaked", FLANNEL, -60);
    writeFileSync(join(dir, "results/cni-loopback-leaked-lo"), "{}");
    for (const isCalled of [false, true]) {
      if (isCalled) writeResult("old", FLANNEL, -60);
      await startOpen();
      if (isCalled) callGate();
      await clock.advance(120_000);
      await settle();
      assert.deepEqual([active(), controller?.notices()], [gatedFlannel, []]);
    }
  });

  test("has the gate in place exactly while the cluster has a policy, before it acknowledges either", async () => {
    const started = await start(false);
    await reports(/first ruleset/);
    assert.deepEqual(list("conf"), ["10-flannel.conflist"], "nothing is known about policy yet");
    await announce(false);
    started.onDataplane({ msg: "DataplaneInSync" });
    await reports(/No gate is needed/);
    assert.deepEqual([list("conf"), list("bin")], [["10-flannel.conflist"], ["flannel", "portmap"]]);
    // More rounds than the writes that would count as a fight with another program.
    for (let round = 0; round < 12; round++) {
      await announce(true);
      assert.deepEqual([active(), existsSync(config.CNIGateFile)], [gatedFlannel, true]);
      await announce(false);
      assert.deepEqual([list("conf"), started.notices(), health.summary().ready], [["10-flannel.conflist"], [], true]);
    }
  });

  test("keeps a closed gate after a reboot until it learns that the last policy is gone", async () => {
    write(COPY, gatedFlannel);
    await start(false);
    await reports(/first ruleset/);
    assert.deepEqual([active(), existsSync(config.CNIGateFile)], [gatedFlannel, false]);
    await announce(false);
    assert.deepEqual(active(), FLANNEL);
  });

  test("with AlwaysFailClosed, has the gate in a cluster without policy", async () => {
    config = { ...config, AlwaysFailClosed: true };
    await start(false);
    await announce(false);
    assert.deepEqual(active(), gatedFlannel);
  });

  const OBSTACLES: Record<string, [() => void, RegExp, string[]]> = {
    "the executable cannot be installed": [
      () => mkdirSync(join(dir, "bin/.bulrush.tmp")),
      /Cannot add the bulrush-gate plugin.*EISDIR/,
      ["10-flannel.conflist"],
    ],
    "the gate cannot be opened": [
      () => (config = { ...config, CNIGateFile: join(dir, "image/bulrush-gate/gate") }),
      /(ENOTDIR|EEXIST).*image.bulrush-gate/,
      ["10-flannel.conflist"],
    ],
    "the plugin directory does not exist": [
      () => (config = { ...config, CNIBinDir: join(dir, "missing") }),
      /missing lacks the plugins flannel, portmap/,
      ["10-flannel.conflist"],
    ],
    "the runtime has another configuration directory": [
      () => rmSync(join(dir, "conf/10-flannel.conflist")),
      /No CNI configuration.*cni.confDir/,
      [],
    ],
  };
  for (const [title, [prepare, message, configs]] of Object.entries(OBSTACLES))
    for (const isHardened of [false, true])
      test(`names no gate in a configuration if ${title}, and is ${isHardened ? "unready if hardened" : "ready"}`, async () => {
        config = { ...config, AlwaysFailClosed: isHardened };
        prepare();
        (await start(true)).onDataplane({ msg: "DataplaneInSync" });
        await reports(message);
        assertInactive(configs);
        if (isHardened) return;
        await announce(false);
        assert.deepEqual([controller?.notices(), health.summary().ready], [[], true]);
      });

  test("uses an installed gate in a read-only directory only if it is the agent's own version", async () => {
    writeFileSync(join(dir, "bin/bulrush-gate"), "executable");
    mkdirSync(join(dir, "bin/.bulrush.tmp"));
    await startOpen();
    assert.deepEqual([active(), controller?.notices()], [gatedFlannel, []]);
    writeFileSync(join(dir, "bin/bulrush-gate"), "older");
    await startOpen();
    assertInactive(["10-flannel.conflist"]);
  });

  test("keeps a mesh's plugin after the last policy, and follows the original", async () => {
    const mesh = { type: "istio-cni" };
    writeFileSync(join(dir, "bin/istio-cni"), "");
    write(COPY, { ...FLANNEL, plugins: [...gatedFlannel.plugins, mesh] });
    await startOpen();
    await announce(false);
    write("10-flannel.conflist", { ...FLANNEL, name: "renamed" });
    await waitFor(() => active().name === "renamed", { onRetry: () => clock.advance(1000), intervalMs: 5 });
    assert.deepEqual(active().plugins, [...FLANNEL.plugins, mesh]);
  });

  test("keeps its copy if a sandbox fails for another reason, or an older one is removed", async () => {
    writeFileSync(join(dir, "results/cni-loopback-old-lo"), "{}");
    await startOpen();
    rmSync(join(dir, "results/cni-loopback-old-lo"));
    await settle();
    callGate();
    failSandbox();
    await settle();
    assert.deepEqual([active(), health.summary().ready], [gatedFlannel, true]);
  });

  test("adds a closed gate before the first ruleset", async () => {
    await start(false);
    await announce(true);
    await reports(/first ruleset/);
    assert.deepEqual([active(), existsSync(config.CNIGateFile)], [gatedFlannel, false]);
  });

  test("keeps the gate open across a restart only if the kernel still has rules", async () => {
    await startOpen();
    for (const hadRules of [true, false]) {
      await start(hadRules);
      await reports(/first ruleset/);
      assert.equal(existsSync(config.CNIGateFile), hadRules);
    }
  });

  test("leaves no configuration while the CNI has deleted its own", async () => {
    await startOpen();
    rmSync(join(dir, "conf/10-flannel.conflist"));
    await reports(/No CNI configuration/);
    assert.deepEqual(list("conf"), []);
    write("10-flannel.conflist", FLANNEL);
    await reports(/and open/);
    assert.deepEqual(active(), gatedFlannel);
  });

  test("follows a rewritten configuration and a new .conf file that takes precedence", async () => {
    await startOpen();
    write("10-flannel.conflist", { ...FLANNEL, name: "renamed" });
    await waitFor(() => active().name === "renamed", { onRetry: () => clock.advance(1000), intervalMs: 5 });
    const single = { cniVersion: "0.4.0", name: "net", type: "flannel" };
    write("00-a.conf", single);
    await reports(/added to 00-a.conf/);
    assert.deepEqual(active(), { cniVersion: "0.4.0", name: "net", plugins: [single, gate] });
    assert.equal(list("conf").length, 3);
  });

  test("names an invalid configuration and keeps the last valid copy", async () => {
    await startOpen();
    write("10-flannel.conflist", { plugins: 1 });
    await reports(/10-flannel.conflist.*plugins/);
    assert.deepEqual(active(), gatedFlannel);
    assertInactive([COPY, "10-flannel.conflist"]);
    rmSync(config.CNIGateFile);
    await startOpen();
    assert.ok(existsSync(config.CNIGateFile), "the copy holds pods after a reboot");
  });

  test("keeps a plugin that a service mesh appended", async () => {
    const extended = { ...FLANNEL, plugins: [...gatedFlannel.plugins, { type: "istio-cni" }] };
    writeFileSync(join(dir, "bin/istio-cni"), "");
    write(COPY, extended);
    await startOpen();
    assert.deepEqual(active(), extended);
  });

  const MULTUS = { cniVersion: "0.3.1", name: "outer", type: "multus" };

  for (const [title, name, network, reason] of [
    ["Multus embeds the original", "00-multus.conf", { ...MULTUS, delegates: [FLANNEL] }, /00-multus.conf takes prec/],
    [
      "Istio maintains the original",
      "10-flannel.conflist",
      { ...FLANNEL, plugins: [...FLANNEL.plugins, { type: "istio-cni" }] },
      /istio-cni maintains 10-flannel.conflist/,
    ],
    [
      "Istio has its own copy of the original",
      "02-istio-cni.conflist",
      { ...FLANNEL, plugins: [...FLANNEL.plugins, { type: "istio-cni" }] },
      /02-istio-cni.conflist takes prec/,
    ],
  ] as const)
    for (const isHardened of [false, true])
      test(`reports an inactive gate while ${title}, and is ${isHardened ? "unready if hardened" : "ready"}`, async () => {
        config = { ...config, AlwaysFailClosed: isHardened };
        write(name, network);
        const started = await start(false);
        started.onDataplane({ msg: "DataplaneInSync" });
        await reports(reason);
        assert.deepEqual([active(), health.summary().ready], [network, !isHardened]);
        const report = nodeReport(true, NOT_ASSESSED, [], started.notices());
        assert.deepEqual(
          report.notices?.listed.map(({ kind }) => kind),
          ["GateInactive"],
        );

        rmSync(join(dir, "conf", name));
        write("10-flannel.conflist", FLANNEL);
        await reports(/and open/);
        assert.deepEqual([started.notices(), health.summary().ready], [[], true]);
      });

  test("stays in use behind Multus, and reports a failed sandbox until the gate is called", async () => {
    await startOpen();
    const multus = { ...MULTUS, clusterNetwork: `/host/etc/cni/net.d/${COPY}` };
    write("00-multus.conf", multus);
    await settle();
    failSandbox();
    await settle();
    await reports(/and open; a new pod failed before Multus called the gate.*cni.binDir/);
    assert.deepEqual([controller?.notices().map(({ kind }) => kind), health.summary().ready], [["GateInactive"], true]);

    callGate();
    writeResult("a", multus, 60);
    await reports(/and open; used by the runtime/);
    assert.deepEqual(controller?.notices(), []);
    assert.deepEqual(list("conf"), ["00-multus.conf", COPY, "10-flannel.conflist"]);
  });

  test("stops writing its copy if another program keeps removing it", async () => {
    await startOpen();
    await waitFor(() => /keeps changing/.test(JSON.stringify(health.rows())), {
      onRetry() {
        rmSync(join(dir, "conf", COPY), { force: true });
        void clock.advance(100);
      },
      intervalMs: 5,
    });
    assert.deepEqual([list("conf"), health.summary().ready], [["10-flannel.conflist"], true]);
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
    callGate();
    await removeCniFiles(config);
    // CRI-O deletes a pod with the plugins that created it.
    assert.deepEqual([list("conf"), list("bin")], [["10-flannel.conflist"], ["bulrush-gate", "flannel", "portmap"]]);
    assert.deepEqual(list(""), ["bin", "conf", "image", "results", "state"]);
    assert.deepEqual(await removeCniFiles(config), []);
  });

  async function install(version: string): Promise<void> {
    for (const name of ["ptp", "host-local", "portmap", "loopback"]) writeFileSync(join(dir, "image", name), version);
    await installStandardPlugins(join(dir, "image"), config.CNIBinDir);
  }

  test("upgrades and removes only the plugins that it installed", async () => {
    rmSync(join(dir, "conf/10-flannel.conflist"));
    for (const name of list("bin")) rmSync(join(dir, "bin", name));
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
    assert.deepEqual(list("bin"), ["flannel", "host-local", "loopback", "portmap", "ptp"]);
  });
});
