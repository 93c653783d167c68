import assert from "node:assert/strict";
import { execSync, spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { must } from "@bulrush/base";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { getInside } from "../../harness/cluster/namespace-http.ts";
import { fetchClients } from "../../harness/endpoints.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { ADMIN_PORT, ADMIN_URL, WORK_DIR } from "../../harness/lab/layout.ts";
import { guardedResources, nftGeneration } from "../../harness/lab/guarded-fixture.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { MANAGER_URL } from "../../harness/manager.ts";
import { CTL } from "../../harness/paths.ts";
import { launchAgent } from "../../harness/launcher.ts";
import type { Program } from "../../harness/program.ts";

const MANIFESTS = join(WORK_DIR, "manifests");
/** The directory for every file that an enforcing agent with {@link SHADOW_ENV} would write. */
const FILES = join(WORK_DIR, "files");
/** The agent and `bulrushctl` use their default socket, in the test's private /run. */
const SHADOW_ENV = {
  FELIX_SHADOWMODE: "true",
  FELIX_ADMINSOCKETPATH: "",
  FELIX_STATEDIR: join(FILES, "state"),
  FELIX_LOGFILEPATH: join(FILES, "felix.log"),
  FELIX_MTUFILE: join(FILES, "mtu"),
  FELIX_ENDPOINTSTATUSPATHPREFIX: FILES,
  FELIX_CNIGATEENABLED: "true",
  FELIX_CNIGATEFILE: join(FILES, "gate"),
  FELIX_CNICONFDIR: FILES,
  FELIX_CNIBINDIR: FILES,
  FELIX_CNIPLUGINSOURCEDIR: WORK_DIR,
};
/** The settings below /proc/sys/net that an enforcing agent writes, as shell patterns. */
const SYSCTLS = "ipv?/conf ipv4/neigh ipv4/ip_forward bridge netfilter/*_acct netfilter/*_events netfilter/*_timeout*";
const SHADOW_HEALTH_PORT = 9096;
const SHADOW_METRICS_PORT = 9095;
/** The configuration that a shadow agent shares with Felix. */
const FELIX_CONFIGURATION: Resource = {
  apiVersion: "projectcalico.org/v3",
  kind: "FelixConfiguration",
  metadata: { name: "default" },
  spec: {
    healthPort: 9099,
    prometheusMetricsEnabled: true,
    prometheusMetricsPort: 9091,
  },
};

const ctl = (...args: string[]) =>
  spawnSync(process.execPath, ["--conditions=bulrush-source", CTL, ...args], { encoding: "utf8" });

labTests(import.meta.filename, () => {
  const options = { timeout: 300_000 };
  let lab: Lab;
  let enforcing: Program;
  let shadow: Program;
  let untouched: unknown;
  const host = () => must(lab.network.host("host-a"), "host-a").namespace;
  const onHost = (command: string): string => host().run(() => execSync(command, { encoding: "utf8" }));
  const hostState = () => ({
    generation: nftGeneration(lab, "host-a"),
    network: onHost(
      "ip -d link; ip -br addr; ip route show table all; ip -6 route; ip rule; ip neigh show nud permanent",
    ),
    sysctls: onHost(`cd /proc/sys/net; grep -rs '' ${SYSCTLS} || true`),
    files: readdirSync(FILES, { recursive: true, encoding: "utf8" }).filter((path) => !/^state($|\/flows)/.test(path)),
  });
  const startShadow = async (): Promise<void> => {
    shadow = lab.startAgent("host-a", SHADOW_ENV);
    const isReady = async () => (await getInside(host(), SHADOW_HEALTH_PORT, "/readiness")).status === 200;
    await waitFor("the shadow agent is ready", isReady, shadow.whileRunning);
  };
  const connect = async (client: string): Promise<boolean | undefined> => {
    const { network, prober } = lab;
    const from = must(network.pod(`world/${client}`), client).namespace;
    const to = must(network.pod("world/server")?.plan.addresses[0], "the server");
    return (await prober.run([{ from, to, protocol: "TCP", port: 7001, expect: true }]))[0];
  };

  before(async () => {
    mkdirSync(FILES, { recursive: true });
    writeFileSync(join(WORK_DIR, "bulrush-gate"), "");
    const ports = [{ containerPort: 7001, protocol: "TCP" }];
    const resources = guardedResources().map((resource) =>
      resource.metadata.name === "server"
        ? { ...resource, spec: { nodeName: "host-a", containers: [{ name: "app", image: "app", ports }] } }
        : resource,
    );
    writeManifest(join(MANIFESTS, "world.json"), [
      ...resources.filter(({ kind }) => kind !== "NetworkPolicy"),
      FELIX_CONFIGURATION,
    ]);
    lab = await Lab.start({ workDir: WORK_DIR, manifestDir: MANIFESTS });
    await lab.refresh();
    enforcing = lab.agent("host-a");
  });
  after(() => Promise.all([enforcing.stop(), lab.stop()]));

  test("a shadow agent runs beside an enforcing agent without being a duplicate", options, async (t) => {
    await startShadow();
    t.after(() => Promise.all([shadow.stop(), enforcing.stop()]));
    const clients = (await fetchClients(ADMIN_PORT)).filter(({ hostname }) => hostname === "host-a");
    assert.deepEqual(
      clients.map(({ appliedSequence, duplicate, info }) => [info, duplicate, appliedSequence !== null]),
      [
        ["bulrush-agent", false, true],
        ["bulrush-agent (shadow)", false, false],
      ],
    );
    assert.match(ctl("wait", "-f", MANIFESTS, "--admin", ADMIN_URL).stdout, /; policy can be enforced on 5 pods/);
    const { status, stderr } = ctl("debug", "shadow", "--socket", join(WORK_DIR, "state-host-a", "agent.sock"));
    assert.deepEqual([status, /not in shadow mode/.test(stderr)], [2, true]);
  });

  test("a shadow agent is ready, says that it programs no rules, and leaves Felix's ports free", options, async () => {
    // Leave the host as Felix does in iptables mode: with routes and connection tracking, but no table of that name.
    onHost(
      "nft flush ruleset; nft 'add table inet other; add chain inet other c { type filter hook forward priority 0; }; add rule inet other c ct state new'",
    );
    // Undo what the agents of the previous test may have set, so that writing it again is a change.
    onHost("sysctl -qw net.ipv4.conf.default.rp_filter=2 net.ipv4.conf.all.rp_filter=2");
    onHost("sysctl -qw net.netfilter.nf_conntrack_acct=0");
    // The prober resets its connections. Keep their conntrack entries for the whole test.
    onHost(
      "cd /proc/sys/net/netfilter; echo 900 | tee nf_conntrack_tcp_timeout_close nf_conntrack_tcp_timeout_time_wait",
    );
    // The previous test has run a shadow agent, whose files must not become part of the baseline.
    untouched = { ...hostState(), files: [] };
    await startShadow();
    assert.match((await getInside(host(), SHADOW_HEALTH_PORT, "/readiness")).text, /Shadow mode: .* programs no rules/);
    await waitFor("metrics are served", () => getInside(host(), SHADOW_METRICS_PORT, "/metrics"));
    assert.doesNotMatch(onHost("ss -Hltn"), /:909[19] /);
    assert.match(ctl("debug", "drift").stderr, /shadow mode/);
  });

  test("bulrushctl shadow reports the live connections that a new policy would deny", options, async () => {
    const clients = ["friend-near", "friend-far", "stranger-near", "stranger-far"];
    for (const client of clients) assert.equal(await connect(client), true);
    const allowed = ctl("debug", "shadow");
    assert.deepEqual([allowed.status, /^0 of \d+ connections would be denied\n$/.test(allowed.stdout)], [0, true]);

    writeManifest(
      join(MANIFESTS, "policy.json"),
      guardedResources().filter(({ kind }) => kind === "NetworkPolicy"),
    );
    await waitFor("the policy arrives", () => ctl("debug", "shadow").status === 1, shadow.whileRunning);
    const { stdout } = ctl("debug", "shadow", "-o", "wide");
    const rest =
      "world/server +tcp +7001 +- +world/server ingress +NetworkPolicy world/friends-only \\(no rule allows it\\)$";
    for (const from of ["world/stranger-near", "10.65.2.12"])
      assert.match(stdout, new RegExp(`^${from} +${rest}`, "im"));
    assert.equal((JSON.parse(ctl("debug", "shadow", "-o", "json").stdout) as { denied: unknown[] }).denied.length, 2);
    const metrics = await getInside(host(), SHADOW_METRICS_PORT, "/metrics");
    assert.match(metrics.text, /^bulrush_agent_shadow_denied_connections 2$/m);
    assert.equal(await connect("stranger-near"), true);
  });

  test("a shadow agent records flows with their peers' names and its own verdict", options, async () => {
    await lab.startManager();
    assert.equal(await connect("stranger-far"), true);
    const flows = (): string => ctl("flows", "-A", "--admin", MANAGER_URL, "--verdict", "staged-deny").stdout;
    await waitFor(
      "the flow is recorded",
      () => assert.match(flows(), /world\/stranger-far +world\/server +7001/),
      shadow.whileRunning,
    );
  });

  test("bulrushctl wait does not count a shadow agent", options, () => {
    const { status, stderr } = ctl("wait", "-f", MANIFESTS, "--admin", ADMIN_URL, "--timeout", "0");
    assert.equal(status, 1);
    assert.match(stderr, /The agent on node host-a is in shadow mode and programs no rules/);
  });

  test("bulrushctl shadow exits with 2 while the agent is not in sync", options, async () => {
    await lab.typha.stop("SIGKILL");
    await waitFor("the agent notices", () => ctl("debug", "shadow").status === 2, shadow.whileRunning);
    assert.match(ctl("debug", "shadow").stderr, /not in sync/);
  });

  test(
    "only the flow spool remains of shadow mode, its cleanup command and a mistyped ShadowMode",
    options,
    async (t) => {
      assert.equal(await shadow.stop(), 0);
      assert.ok(readdirSync(join(FILES, "state/flows")).includes("spool-v1"));
      const configFile = join(WORK_DIR, "felix.cfg");
      const start = (logName: string, ...args: string[]) =>
        launchAgent({
          args: [...args, "--config-file", configFile],
          namespace: host(),
          logFile: join(WORK_DIR, logName),
        });
      writeFileSync(configFile, "ShadowMode = true\n");
      for (const command of ["cleanup", "hand-over"]) assert.equal(await start("cleanup.log", command).exited, 2);
      writeFileSync(configFile, "ShadowMode = ture\nHealthEnabled = true\nHealthPort = 9099\n");
      const mistyped = start("mistyped.log");
      t.after(() => mistyped.stop());
      const isReported = async () =>
        /invalid settings: ShadowMode/.test((await getInside(host(), SHADOW_HEALTH_PORT, "/readiness")).text);
      await waitFor("the invalid setting is reported", isReported, mistyped.whileRunning);
      await mistyped.stop();
      assert.deepEqual(hostState(), untouched);
    },
  );
});
