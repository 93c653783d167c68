import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import type { ClientView, StatusView } from "@bulrush/proto/admin";
import { fetchClients, fetchMetric, fetchStatus } from "../../harness/endpoints.ts";
import { ADMIN_PORT } from "../../harness/lab/cluster.ts";
import type { LabPod } from "../../harness/lab/network.ts";
import { LabSession } from "../../harness/lab/session.ts";
import type { Traffic, TrafficFlow, TrafficReport } from "../../harness/lab/traffic.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import {
  checkTraffic,
  guardedWorld,
  nftGeneration,
  startGuardedTraffic,
  WORK_DIR,
} from "../../harness/lab/guarded-fixture.ts";
import { runningPod } from "../../harness/resources.ts";

/** A pause of allowed traffic that is not the machine's own. */
const MAX_GAP_MS = 1500;
const METRICS_PORT = 9093;

function pod(namespace: string, name: string, node: string, ip: string, ports: readonly number[]): Resource {
  const served = ports.map((containerPort) => ({ containerPort, protocol: "TCP" }));
  return runningPod({ namespace, name, labels: { name }, node, ips: [ip], ports: served });
}

/** What guards `edge/gate` while nothing is wrong: alice may reach two TCP ports, and that is all. */
export const GATE_POLICY = `apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: gate, namespace: edge}
spec:
  order: 100
  selector: name == 'gate'
  types: [Ingress]
  ingress:
  - action: Allow
    protocol: TCP
    source: {selector: name == 'alice'}
    destination: {ports: [8080, 8082]}
`;

/**
 * Beside the guarded world, whose pods nobody touches: a namespace `edge` that bad input is about, and a namespace
 * `edits` in which a good edit is made in the same moment.
 *
 * ```
 *   world/friend-*  ──allowed──> world/server <──denied── world/stranger-*       all kinds of traffic, all the time
 *   edge/alice      ──8080─────> edge/gate    <──denied── edge/bob               and denied ones to 8082, all the time
 *   edits/asker     ──on, off──> edits/target
 * ```
 */
function edgeWorld(): Resource[] {
  return [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "edge" } },
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "edits" } },
    pod("edge", "gate", "host-a", "10.65.1.20", [8080, 8081]),
    pod("edge", "alice", "host-a", "10.65.1.21", []),
    pod("edge", "bob", "host-b", "10.65.2.22", []),
    pod("edits", "target", "host-b", "10.65.2.30", [8090]),
    pod("edits", "asker", "host-a", "10.65.1.31", []),
  ];
}

/** A cluster that bad input is thrown at, and the questions that are asked of it afterwards. */
export class World {
  readonly session: LabSession;
  readonly manifestDir: string;
  readonly traffic: Traffic;
  #isOpen = false;

  private constructor(session: LabSession, manifestDir: string, traffic: Traffic) {
    this.session = session;
    this.manifestDir = manifestDir;
    this.traffic = traffic;
  }

  static async start(): Promise<World> {
    const manifestDir = join(WORK_DIR, "manifests");
    mkdirSync(manifestDir, { recursive: true });
    writeManifest(join(manifestDir, "world.json"), [...guardedWorld(), ...edgeWorld()]);
    writeManifest(join(manifestDir, "gate.yaml"), GATE_POLICY);
    writeManifest(join(manifestDir, "edits.yaml"), togglePolicy(false));
    const typhaEnv = { TYPHA_SERVERHANDSHAKETIMEOUTSECS: "2" };
    const session = await LabSession.start({ workDir: WORK_DIR, manifestDir, typhaEnv });
    await session.refresh();
    const { network } = session.cluster;
    const gate = network.pod("edge/gate");
    const address = gate?.plan.addresses[0];
    assert.ok(gate !== undefined && address !== undefined);
    const denied = (client: string, kind: "connects" | "datagrams"): TrafficFlow[] => {
      const from = network.pod(`edge/${client}`)?.namespace;
      const name = `stranger ${client} ${kind}`;
      return from === undefined ? [] : [{ name, kind, from, to: gate.namespace, address, port: 8082 }];
    };
    const more = [...denied("bob", "connects"), ...denied("alice", "datagrams")];
    return new World(session, manifestDir, await startGuardedTraffic(session, more));
  }

  async stop(): Promise<void> {
    await this.traffic.stop();
    await this.session.stop();
  }

  file(name: string): string {
    return join(this.manifestDir, name);
  }

  pod(name: string): LabPod {
    const found = this.session.cluster.network.pod(name);
    assert.ok(found !== undefined, `The lab lacks ${name}`);
    return found;
  }

  /** Whether a connection comes about. Silence of a quarter of a second is a no. */
  async connects(from: string, to: string, port: number): Promise<boolean> {
    const address = this.pod(to).plan.addresses[0];
    assert.ok(address !== undefined);
    const probe = { from: this.pod(from).namespace, to: address, protocol: "TCP", port, expect: false } as const;
    return (await this.session.cluster.prober.run([probe]))[0] === true;
  }

  /** Makes a good edit, and gives the promise that it is in force: seen by real packets. */
  async goodEdit(what: string): Promise<void> {
    this.#isOpen = !this.#isOpen;
    writeManifest(this.file("edits.yaml"), togglePolicy(this.#isOpen));
    const wanted = this.#isOpen;
    await waitFor(
      `${what}: a good edit is in force`,
      async () => {
        return (await this.connects("edits/asker", "edits/target", 8090)) === wanted;
      },
      PROMPTLY,
    );
  }

  status(): Promise<StatusView> {
    return fetchStatus(ADMIN_PORT);
  }

  async clients(hostname?: string): Promise<readonly ClientView[]> {
    const clients = await fetchClients(ADMIN_PORT);
    return clients.filter((client) => hostname === undefined || client.hostname === hostname);
  }

  metric(series: string): Promise<number | undefined> {
    return fetchMetric(METRICS_PORT, series);
  }

  /** Each line of Typha's log, or of an agent's, as an object. */
  log(program: "typha" | `agent-${string}`): readonly Readonly<Record<string, unknown>>[] {
    const { cluster } = this.session;
    return (program === "typha" ? cluster.typha : cluster.agent(program.slice("agent-".length))).log();
  }

  /** Both hosts' numbers of changes to nf_tables. */
  generations(): string {
    return ["host-a", "host-b"].map((host) => nftGeneration(this.session, host)).join();
  }

  /** No denied packet has passed and no allowed flow has paused since the last call. */
  checkTraffic(what: string): void {
    const reports: readonly TrafficReport[] = this.traffic.report();
    checkTraffic(reports, what, MAX_GAP_MS);
    this.traffic.reset();
  }
}

function togglePolicy(isOpen: boolean): string {
  return `apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: toggle, namespace: edits}
spec: {selector: name == 'target', types: [Ingress], ingress: [{action: ${isOpen ? "Allow" : "Deny"}}]}
`;
}

/** Options for `waitFor`. Bad input must be handled before a connection would time out by itself. */
export const PROMPTLY = { timeoutMs: 45_000, intervalMs: 10 } as const;
