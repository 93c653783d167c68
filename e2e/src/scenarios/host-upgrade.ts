/**
 * Upgrades a fleet that protects its own servers from the earlier release, with the package's script. Three hosts each
 * run etcd, Typha and an agent, and a fourth only an agent. Their policy admits only HTTP, so until the operator adds
 * rules, the members of etcd reach each other only through failsafe ports.
 */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseEnv } from "node:util";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { earlierBundle } from "../harness/earlier-release.ts";
import { kubeBinaries } from "../harness/kube/binaries.ts";
import { waitForVerdicts } from "../harness/lab/cells.ts";
import { WORK_DIR } from "../harness/lab/layout.ts";
import type { NetNamespace } from "../harness/lab/namespace.ts";
import { LabNetwork } from "../harness/lab/network.ts";
import { Prober } from "../harness/lab/prober.ts";
import { writeManifest } from "../harness/lab/write-manifest.ts";
import { REPOSITORY } from "../harness/paths.ts";
import { launchAgent, launchTypha } from "../harness/launcher.ts";
import { type Env, Program } from "../harness/program.ts";
import { USE_CTL } from "../harness/real-cluster/guide.ts";
import { calico } from "../harness/resources.ts";
import { agentTlsEnv, issueSyncTls, type SyncTls, typhaTlsEnv } from "../harness/tls.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "./scenario.ts";

const SERVERS = { "server-1": "192.0.2.1", "server-2": "192.0.2.2", "server-3": "192.0.2.3" };
const TYPHAS = Object.values(SERVERS)
  .map((address) => `${address}:5473`)
  .join();
const POLICY = join(WORK_DIR, "policy.json");
const WAIT = { timeoutMs: 120_000, intervalMs: 500 };

class Host {
  readonly name: string;
  readonly address: string;
  readonly namespace: NetNamespace;
  readonly #tls: SyncTls;
  readonly #directory: string;
  readonly #programs = new Map<string, Program>();

  constructor(network: LabNetwork, tls: SyncTls, name: string, address: string) {
    this.name = name;
    this.address = address;
    this.#tls = tls;
    this.namespace = network.addHost({ name, addresses: [must(parseAddress(address), address)] }).namespace;
    network.disableForwarding(name);
    this.#directory = join(WORK_DIR, name);
    mkdirSync(this.#directory, { recursive: true });
    const packaged = readFileSync(join(REPOSITORY, "deploy/packages/agent.env"), "utf8");
    writeFileSync(this.settingsFile, `${packaged}FELIX_TYPHAADDR=${TYPHAS}\n`);
  }

  get settingsFile(): string {
    return join(this.#directory, "agent.env");
  }

  /** Runs a script with the host's files in place of the package's. Rejects if it fails, and returns its output. */
  async shell(script: string): Promise<string> {
    const local = script.replaceAll(/\/(etc|var\/lib)\/bulrush\b/g, this.#directory);
    const env = { PATH: `${dirname(process.execPath)}:${process.env["PATH"]}`, HOME: this.#directory };
    const run = execa({ env, extendEnv: false, all: true, stdin: "ignore" });
    const { all } = await this.namespace.run(() => run`bash --norc -ec ${`${USE_CTL}\n${local}`}`);
    return all;
  }

  /** Runs the package's script as rpm does in an upgrade. Without systemd, it restarts nothing. */
  runUpgradeScript(): Promise<string> {
    const script = readFileSync(join(REPOSITORY, "deploy/packages/postinstall.sh"), "utf8");
    return this.shell(`sh -s 2 <<'END'\n${script}END`);
  }

  /** Resolves once the host's own member has committed a write, which takes a quorum. */
  async writeToEtcd(): Promise<void> {
    await waitFor(`a write on ${this.name}`, () => this.shell(`${kubeBinaries().etcdctl} put /probe 1`), WAIT);
  }

  async restartEtcd(): Promise<void> {
    const members = Object.entries(SERVERS).map(([name, address]) => `${name}=http://${address}:2380`);
    const args = [
      `--name=${this.name}`,
      `--data-dir=${join(this.#directory, "etcd")}`,
      "--listen-client-urls=http://0.0.0.0:2379",
      `--advertise-client-urls=http://${this.address}:2379`,
      `--listen-peer-urls=http://${this.address}:2380`,
      `--initial-advertise-peer-urls=http://${this.address}:2380`,
      `--initial-cluster=${members.join()}`,
      "--unsafe-no-fsync",
    ];
    await this.#replace("etcd", (place) => new Program(kubeBinaries().etcd, { args, ...place }));
  }

  async restartTypha(bundle?: string): Promise<void> {
    const env = {
      ...typhaTlsEnv(this.#tls.server),
      ETCD_ENDPOINTS: Object.values(SERVERS)
        .map((address) => `http://${address}:2379`)
        .join(),
      TYPHA_PEERS: TYPHAS,
      TYPHA_REPLICANAME: this.name,
    };
    await this.#replace("typha", (place) => launchTypha({ bundle, env, ...place }));
  }

  /** Resolves once the new process has programmed the kernel. */
  async restartAgent(bundle?: string): Promise<void> {
    const env = {
      ...(parseEnv(readFileSync(this.settingsFile, "utf8")) as Env),
      ...agentTlsEnv(this.#tls.client),
      FELIX_FELIXHOSTNAME: this.name,
      FELIX_STATEDIR: this.#directory,
      FELIX_ADMINSOCKETPATH: join(this.#directory, "agent.sock"),
      FELIX_ENDPOINTSTATUSPATHPREFIX: "none",
    };
    const agent = await this.#replace("agent", (place) => launchAgent({ bundle, env, ...place }));
    const isProgrammed = (): boolean => agent.logTail(1000).includes("Initial policy programming complete");
    await waitFor(`the agent on ${this.name}`, isProgrammed, { ...WAIT, ...agent.whileRunning });
  }

  async stop(): Promise<void> {
    for (const program of this.#programs.values()) await program.stop("SIGKILL");
  }

  async #replace(
    name: string,
    start: (place: { namespace: NetNamespace; logFile: string }) => Program,
  ): Promise<Program> {
    await this.#programs.get(name)?.stop("SIGKILL");
    const logFile = join(this.#directory, `${name}.log`);
    writeFileSync(logFile, "");
    const program = start({ namespace: this.namespace, logFile });
    this.#programs.set(name, program);
    return program;
  }
}

function writePolicy(hosts: readonly Host[], fleetRules: boolean): void {
  const tcp = (ports: number[]): object => ({ action: "Allow", protocol: "TCP", destination: { ports } });
  const fleet = fleetRules ? [{ ...tcp([2379, 2380, 5473]), source: { nets: ["192.0.2.0/26"] } }] : [];
  const spec = { types: ["Ingress", "Egress"], ingress: [tcp([80]), ...fleet], egress: fleet };
  const endpoints = hosts.map(({ name }) => calico("HostEndpoint", name, { node: name, interfaceName: "eth0" }));
  writeManifest(POLICY, [...endpoints, calico("GlobalNetworkPolicy", "hosts", spec)]);
}

async function run({ progress }: ScenarioOptions): Promise<ScenarioFigures> {
  const [network, tls, earlier] = [new LabNetwork(), issueSyncTls(), await earlierBundle()];
  const prober = new Prober({ connectTimeoutMs: 2000, dropTimeoutMs: 300 });
  const servers = Object.entries(SERVERS).map(([name, address]) => new Host(network, tls, name, address));
  const [web, stranger] = [new Host(network, tls, "web", "192.0.2.11"), new Host(network, tls, "x", "192.0.2.200")];
  const first = must(servers[0], "a server");
  const hosts = [...servers, web];
  const store = (): Promise<string> =>
    first.shell(`ETCD_ENDPOINTS=http://127.0.0.1:2379 bulrushctl apply -f ${POLICY}`);
  const awaitPolicy = (): Promise<string> => first.shell(`bulrushctl wait -f ${POLICY} --timeout 2m`);
  const expectFromStranger = (host: Host, port: number, connects: boolean): Promise<unknown> => {
    const to = must(parseAddress(host.address), host.name);
    const probe = { from: stranger.namespace, to, protocol: "TCP", port, connects } as const;
    return waitForVerdicts(`${host.name}:${port}`, prober, [{ ...probe, description: `${host.name}:${port}` }]);
  };
  /** A member that restarts has only new connections, which no conntrack entry admits. */
  const checkQuorum = async (host: Host): Promise<void> => {
    await host.restartEtcd();
    for (const server of servers) await server.writeToEtcd();
  };
  try {
    for (const server of servers) await server.restartEtcd();
    await first.writeToEtcd();
    writePolicy(hosts, false);
    await store();
    for (const server of servers) await server.restartTypha(earlier);
    await Promise.all(hosts.map((host) => host.restartAgent(earlier)));
    await awaitPolicy();
    progress("the earlier release enforces the policy");

    // A listener on loopback is no reason to keep a port open.
    const local = new Program(process.execPath, {
      args: ["-e", "net.createServer().listen(5474, '127.0.0.1', () => console.log('up'))"],
      namespace: web.namespace,
      logFile: join(WORK_DIR, "listener.log"),
    });
    await waitFor("the listener", () => local.logTail() === "up");
    assert.equal(await web.runUpgradeScript(), "");
    await local.stop();
    prober.serve(web.namespace, "TCP", 6443);
    await expectFromStranger(web, 6443, true);
    await web.restartAgent();
    await expectFromStranger(web, 6443, false);

    for (const server of servers) {
      assert.match(await server.runUpgradeScript(), /FAILSAFEINBOUND[^]*FAILSAFEOUTBOUND/);
      await server.restartAgent();
      await server.restartTypha();
      await checkQuorum(server);
      assert.equal(await server.runUpgradeScript(), "", "A later upgrade must not repeat the lists");
    }
    await awaitPolicy();
    assert.equal((await first.shell("bulrushctl status")).match(/^warning: NodeFailsafePorts/gm)?.length, 3);
    progress("the servers kept their ports and their quorum, and status warns of it");

    writePolicy(hosts, true);
    await store();
    await awaitPolicy();
    for (const server of servers) {
      await server.shell("sed -i /^FELIX_FAILSAFE/d /etc/bulrush/agent.env");
      await server.restartAgent();
      await checkQuorum(server);
      await expectFromStranger(server, 2379, false);
      assert.equal(await server.runUpgradeScript(), "", "A later upgrade must not open the ports again");
    }
    assert.doesNotMatch(await first.shell("bulrushctl status --wait"), /NodeFailsafePorts/);
    progress("with rules in their place, the ports are closed to strangers");
    return { hosts: hosts.length };
  } finally {
    for (const host of hosts) await host.stop();
    prober.close();
  }
}

export const hostUpgrade: Scenario = {
  name: "host-upgrade",
  summary: "Three hosts that each run etcd, Typha and an agent keep their quorum through a package upgrade from 0.3.0",
  needsKube: true,
  prepare: earlierBundle,
  run,
};
