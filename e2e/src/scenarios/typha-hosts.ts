/**
 * Follows "Hosts outside Kubernetes" in docs/how-to/scale-typha.md, and then that guide's example of the limit, with
 * default settings. Three replicas and two agents each have a network namespace. The other 58 hosts are sync clients in
 * this process. The hosts share one directory in place of /etc/bulrush, and the package test runs the systemd commands.
 */
import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseEnv } from "node:util";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import type { FleetClientsView, FleetView } from "@bulrush/proto/admin";
import { addressServers, type SyncClient, tlsFromParameters } from "@bulrush/sync-client";
import { startTestClient } from "@bulrush/sync-client/testing";
import { FaultProxy, waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { EtcdServer } from "../harness/kube/etcd-server.ts";
import { waitForVerdicts } from "../harness/lab/cells.ts";
import { WORK_DIR } from "../harness/lab/layout.ts";
import type { NetNamespace } from "../harness/lab/namespace.ts";
import { FABRIC_ADDRESS, LabNetwork } from "../harness/lab/network.ts";
import { bindMount } from "../harness/lab/posix.ts";
import { Prober } from "../harness/lab/prober.ts";
import { LAUNCHERS } from "../harness/launcher.ts";
import type { Env, Program } from "../harness/program.ts";
import { USE_CTL } from "../harness/real-cluster/guide.ts";
import { calico } from "../harness/resources.ts";
import { expectOutput, readStep } from "../harness/shell-blocks.ts";
import type { Scenario, ScenarioFigures, ScenarioOptions } from "./scenario.ts";

const TYPHA_NAME = "typha.example.com";
const ADDRESSES = {
  "typha-1": "192.0.2.1",
  "typha-2": "192.0.2.2",
  "typha-3": "192.0.2.3",
  "web-1": "192.0.2.11",
  "web-2": "192.0.2.12",
} as const;
type Host = keyof typeof ADDRESSES;
const REPLICAS = ["typha-1", "typha-2", "typha-3"] as const;
const AGENTS = ["web-1", "web-2"] as const;
const SIMULATED = Array.from({ length: 58 }, (_, i) => `simulated-${i}`);
const PORTS = [8080, 8443] as const;
const ETC = join(WORK_DIR, "etc");
/** Covers the 45 seconds for which a new connection is not moved, and then one move per second. */
const WAIT = { timeoutMs: 300_000, intervalMs: 1000 };

class Hosts {
  readonly programs = new Map<Host, Program>();
  readonly #network = new LabNetwork();
  readonly #prober = new Prober({ connectTimeoutMs: 2000, dropTimeoutMs: 300 });
  etcdUrl = "";

  constructor() {
    mkdirSync(ETC, { recursive: true });
    for (const [name, address] of Object.entries(ADDRESSES))
      this.#network.addHost({ name, addresses: [must(parseAddress(address), address)] });
    for (const host of AGENTS) {
      this.#network.disableForwarding(host);
      for (const port of PORTS) this.#prober.serve(this.#namespace(host), "TCP", port);
    }
    const hostsFile = join(WORK_DIR, "hosts");
    writeFileSync(hostsFile, readFileSync("/etc/hosts"));
    for (const replica of REPLICAS) appendFileSync(hostsFile, `${ADDRESSES[replica]} ${TYPHA_NAME}\n`);
    bindMount(hostsFile, "/etc/hosts");
  }

  /** Runs shell commands on a host, without a kubeconfig. Rejects if one fails. Returns their output. */
  async shell(host: Host, script: string): Promise<string> {
    const env = { PATH: `${dirname(process.execPath)}:${process.env["PATH"]}`, TYPHA: TYPHA_NAME, ETCD: this.etcdUrl };
    const command = ["--norc", "-euo", "pipefail", "-c", `${USE_CTL}\n${script.replaceAll("/etc/bulrush", ETC)}`];
    const options = {
      cwd: WORK_DIR,
      env: { ...env, HOME: WORK_DIR },
      extendEnv: false,
      all: true,
      stdin: "ignore",
    } as const;
    const { all } = await this.#namespace(host).run(() => execa("bash", command, options));
    return all;
  }

  async followGuide(host: Host, step: string): Promise<void> {
    for (const block of readStep(step)) expectOutput(block, await this.shell(host, block.script));
  }

  /** Returns the result of `bulrushctl status` on a replica's host. Rejects unless the fleet is healthy. */
  async status(host: Host): Promise<FleetView & FleetClientsView> {
    return JSON.parse(await this.shell(host, "bulrushctl status --clients -o json")) as FleetView & FleetClientsView;
  }

  startTypha(host: Host): void {
    // The namespaces share a host name.
    this.#start(host, "bulrush-typha", { TYPHA_REPLICANAME: host }, ["--config-file", join(ETC, "typha.cfg")]);
  }

  startAgent(host: Host, overrides: Env = {}): void {
    const settings = parseEnv(readFileSync(join(ETC, "agent.env"), "utf8")) as Env;
    const paths = {
      FELIX_STATEDIR: join(WORK_DIR, `state-${host}`),
      FELIX_ADMINSOCKETPATH: join(WORK_DIR, `${host}.sock`),
      FELIX_ENDPOINTSTATUSPATHPREFIX: join(WORK_DIR, `run-${host}`),
    };
    this.#start(host, "bulrush-agent", { ...settings, ...paths, FELIX_FELIXHOSTNAME: host, ...overrides });
  }

  /** Waits until real connections to `host` succeed on `open`, and on no other port. */
  async expectOpen(host: Host, open: number): Promise<void> {
    const from = this.#namespace("typha-1");
    const to = must(parseAddress(ADDRESSES[host]), host);
    const probes = PORTS.map((port) => ({
      description: `${host}:${port}`,
      from,
      to,
      protocol: "TCP" as const,
      port,
      connects: port === open,
    }));
    await waitForVerdicts(`only port ${open} of ${host} is open`, this.#prober, probes);
  }

  async stop(): Promise<void> {
    for (const program of this.programs.values()) await program.stop("SIGKILL");
    this.#prober.close();
  }

  #start(host: Host, name: "bulrush-typha" | "bulrush-agent", env: Env, args: readonly string[] = []): void {
    const logFile = join(WORK_DIR, `${host}.log`);
    this.programs.set(host, LAUNCHERS[name]({ args, env, namespace: this.#namespace(host), logFile }));
  }

  #namespace(host: Host): NetNamespace {
    return must(this.#network.host(host), host).namespace;
  }
}

/** Writes policy.yaml with an endpoint for every host, and a policy that admits one port. */
function writePolicy(port: number): void {
  const endpoints = [...AGENTS, ...SIMULATED].map((node) =>
    calico("HostEndpoint", node, { node, interfaceName: "eth0" }),
  );
  const ingress = [{ action: "Allow", protocol: "TCP", destination: { ports: [port] } }];
  const policy = calico("GlobalNetworkPolicy", "web", { selector: "all()", ingress, egress: [{ action: "Allow" }] });
  const documents = [policy, ...endpoints].map((resource) => JSON.stringify(resource));
  writeFileSync(join(WORK_DIR, "policy.yaml"), documents.join("\n---\n"));
}

/** Connects a client that acknowledges every change at once. */
function simulateHost(hostname: string): SyncClient {
  const file = (name: string): string => join(ETC, "tls", name);
  const files = { caFile: file("ca.crt"), certFile: file("agent.crt"), keyFile: file("agent.key") };
  const tls = must(tlsFromParameters({ ...files, serverCN: "typha-server" }), "the TLS settings");
  return startTestClient({ servers: addressServers(`${TYPHA_NAME}:5473`), tls, hostname });
}

/** Stops a replica as systemd does. The fleet must stay healthy while it drains, and no client may lose its stream. */
async function checkDrain(hosts: Hosts, clients: readonly SyncClient[]): Promise<number> {
  // Every other connection is a move, which the client completes before it closes the previous stream.
  const coldConnects = (): number[] =>
    clients.map((client) => client.state().counts.connects - client.state().counts.moves);
  const before = coldConnects();
  const exited = must(hosts.programs.get("typha-3"), "a replica").stop("SIGTERM");
  let checks = 0;
  // Once the replica has exited, the others miss it, so stop looking shortly before.
  for (let left = Infinity; left > 10; checks++) {
    const { typhas, problems } = await hosts.status("typha-1");
    assert.deepEqual(problems, []);
    left = must(typhas.find(({ name }) => name === "typha-3")?.report, "the draining replica's report").streams;
  }
  assert.equal(await exited, 0);
  hosts.startTypha("typha-3");
  await hosts.shell("typha-1", "bulrushctl status --wait");
  assert.deepEqual(coldConnects(), before, "A client lost its stream before it had another");
  return checks;
}

async function run({ progress }: ScenarioOptions): Promise<ScenarioFigures> {
  const hosts = new Hosts();
  const etcd = await EtcdServer.start();
  const proxy = await FaultProxy.start(etcd.port, { listenHost: FABRIC_ADDRESS });
  hosts.etcdUrl = `http://${FABRIC_ADDRESS}:${proxy.port}`;
  const clients: SyncClient[] = [];
  try {
    await hosts.followGuide("typha-1", "typha-certificates");
    await hosts.followGuide("typha-1", "typha-configure");
    for (const replica of REPLICAS) hosts.startTypha(replica);
    await hosts.followGuide("web-1", "typha-agent");
    hosts.startAgent("web-1");
    hosts.startAgent("web-2", { FELIX_TYPHAADDR: REPLICAS.map((replica) => `${ADDRESSES[replica]}:5473`).join(",") });
    for (const hostname of SIMULATED) clients.push(simulateHost(hostname));
    await waitFor("a replica", () => hosts.shell("typha-1", "bulrushctl limits"), WAIT);
    writePolicy(8080);
    await hosts.followGuide("typha-1", "typha-apply");
    for (const host of AGENTS) await hosts.expectOpen(host, 8080);
    progress("both agents enforce the policy, and wait has seen all 60 hosts through one replica");

    for (const replica of REPLICAS)
      assert.match(await hosts.shell(replica, "bulrushctl status"), /3 of 3 ready[^]*60 of 60 connected/);
    await waitFor("the guide's numbers", () => hosts.followGuide("typha-2", "tune-limits").then(() => true), WAIT);
    progress("limits prints the numbers of the guide");

    const checksWhileDraining = await checkDrain(hosts, clients);
    progress(`status was healthy ${checksWhileDraining} times while a replica drained`);

    await hosts.shell("typha-1", "echo 'MaxConnectionsUpperLimit = 32' >>/etc/bulrush/typha.cfg");
    for (const replica of REPLICAS) hosts.programs.get(replica)?.child.kill("SIGHUP");
    const hasNewLimit = async (): Promise<void> => {
      const { typhas } = await hosts.status("typha-3");
      assert.deepEqual(
        typhas.map(({ report }) => report?.limit),
        [32, 32, 32],
      );
    };
    await waitFor("the new limit", hasNewLimit, WAIT);

    await hosts.programs.get("web-2")?.stop("SIGKILL");
    writePolicy(8443);
    const rollout = "ETCD_ENDPOINTS=$ETCD bulrushctl apply -f policy.yaml; bulrushctl wait -f policy.yaml --timeout 5";
    await assert.rejects(hosts.shell("typha-2", rollout), { all: /No agent is connected from node web-2/ });
    await hosts.expectOpen("web-1", 8443);
    await hosts.expectOpen("web-2", 8080);
    progress("wait fails while a dead host lacks the change");
    return { hosts: AGENTS.length + SIMULATED.length, checksWhileDraining };
  } finally {
    await Promise.all(clients.map((client) => client.stop()));
    await hosts.stop();
    proxy.close();
    await etcd.stop();
  }
}

export const typhaHosts: Scenario = {
  name: "typha-hosts",
  summary:
    "The guide to Typha outside Kubernetes: three replicas over etcd with mutual TLS, real agents, and the example of the limit",
  needsKube: true,
  run,
};
