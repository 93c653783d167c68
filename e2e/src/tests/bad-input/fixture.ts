import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import type { ClientView, StatusView } from "@bulrush/proto/admin";
import { fetchClients, fetchMetric, fetchStatus } from "../../harness/endpoints.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { ADMIN_PORT, WORK_DIR } from "../../harness/lab/layout.ts";
import type { LabPod } from "../../harness/lab/network.ts";
import type { Traffic, TrafficFlow, TrafficReport } from "../../harness/lab/traffic.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import {
  checkTraffic,
  guardedResources,
  nftGeneration,
  startGuardedTraffic,
} from "../../harness/lab/guarded-fixture.ts";
import { runningPod } from "../../harness/resources.ts";

/** Longest tolerated pause in allowed traffic, excluding stalls of the test machine. */
const MAX_GAP_MS = 1500;
const METRICS_PORT = 9093;

function pod(namespace: string, name: string, node: string, ip: string, ports: readonly number[]): Resource {
  const containerPorts = ports.map((containerPort) => ({ containerPort, protocol: "TCP" }));
  return runningPod({ namespace, name, labels: { name }, node, ips: [ip], ports: containerPorts });
}

/** Valid policy for the pod `edge/gate`. It allows only the pod `alice`, on two TCP ports. */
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
 * Returns the resources of two namespaces. Invalid manifests target `edge`, while valid edits are applied concurrently
 * to `edits`.
 *
 * ```
 *   edge/alice    ──TCP 8080──> edge/gate <──denied── edge/bob     denied traffic to port 8082 runs continuously
 *   edits/client  ──toggled───> edits/target
 * ```
 */
function edgeResources(): Resource[] {
  return [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "edge" } },
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "edits" } },
    pod("edge", "gate", "host-a", "10.65.1.20", [8080, 8081]),
    pod("edge", "alice", "host-a", "10.65.1.21", []),
    pod("edge", "bob", "host-b", "10.65.2.22", []),
    pod("edits", "target", "host-b", "10.65.2.30", [8090]),
    pod("edits", "client", "host-a", "10.65.1.31", []),
  ];
}

/** Test cluster that receives invalid input, with helpers to inspect its traffic, logs and metrics. */
export class BadInputFixture {
  readonly lab: Lab;
  readonly manifestDir: string;
  readonly traffic: Traffic;
  #isAllowed = false;

  private constructor(lab: Lab, manifestDir: string, traffic: Traffic) {
    this.lab = lab;
    this.manifestDir = manifestDir;
    this.traffic = traffic;
  }

  static async start(): Promise<BadInputFixture> {
    const manifestDir = join(WORK_DIR, "manifests");
    mkdirSync(manifestDir, { recursive: true });
    writeManifest(join(manifestDir, "world.json"), [...guardedResources(), ...edgeResources()]);
    writeManifest(join(manifestDir, "gate.yaml"), GATE_POLICY);
    writeManifest(join(manifestDir, "edits.yaml"), togglePolicy(false));
    const typhaEnv = { TYPHA_SERVERHANDSHAKETIMEOUTSECS: "2" };
    const lab = await Lab.start({ workDir: WORK_DIR, manifestDir, typhaEnv });
    await lab.refresh();
    const { network } = lab;
    const gate = network.pod("edge/gate");
    const address = gate?.plan.addresses[0];
    assert.ok(gate !== undefined && address !== undefined);
    const denied = (client: string, kind: "connects" | "datagrams"): TrafficFlow[] => {
      const from = network.pod(`edge/${client}`)?.namespace;
      const name = `stranger ${client} ${kind}`;
      return from === undefined ? [] : [{ name, kind, from, to: gate.namespace, address, port: 8082 }];
    };
    const extraFlows = [...denied("bob", "connects"), ...denied("alice", "datagrams")];
    return new BadInputFixture(lab, manifestDir, await startGuardedTraffic(lab, extraFlows));
  }

  async stop(): Promise<void> {
    await this.traffic.stop();
    await this.lab.stop();
  }

  file(name: string): string {
    return join(this.manifestDir, name);
  }

  pod(name: string): LabPod {
    const found = this.lab.network.pod(name);
    assert.ok(found !== undefined, `The lab has no pod ${name}`);
    return found;
  }

  /** Returns whether a TCP connection between two pods succeeds. No response within 250 ms counts as failure. */
  async connects(from: string, to: string, port: number): Promise<boolean> {
    const address = this.pod(to).plan.addresses[0];
    assert.ok(address !== undefined);
    const probe = { from: this.pod(from).namespace, to: address, protocol: "TCP", port, expect: false } as const;
    return (await this.lab.prober.run([probe]))[0] === true;
  }

  /** Toggles a valid policy between allow and deny, and waits until probes show that the change is enforced. */
  async applyValidEdit(context: string): Promise<void> {
    this.#isAllowed = !this.#isAllowed;
    writeManifest(this.file("edits.yaml"), togglePolicy(this.#isAllowed));
    const expected = this.#isAllowed;
    await waitFor(
      `${context}: a valid edit is enforced`,
      async () => {
        return (await this.connects("edits/client", "edits/target", 8090)) === expected;
      },
      WAIT_OPTIONS,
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

  /** Returns the parsed log lines of Typha or an agent. */
  log(program: "typha" | `agent-${string}`): readonly Readonly<Record<string, unknown>>[] {
    const lab = this.lab;
    return (program === "typha" ? lab.typha : lab.agent(program.slice("agent-".length))).log();
  }

  /** Returns the nftables generation IDs of both hosts, which change with every committed transaction. */
  generations(): string {
    return ["host-a", "host-b"].map((host) => nftGeneration(this.lab, host)).join();
  }

  /** Asserts that no denied packet has passed and no allowed flow has paused since the previous call. */
  checkTraffic(context: string): void {
    const reports: readonly TrafficReport[] = this.traffic.report();
    checkTraffic(reports, context, MAX_GAP_MS);
    this.traffic.reset();
  }
}

function togglePolicy(isAllowed: boolean): string {
  return `apiVersion: projectcalico.org/v3
kind: NetworkPolicy
metadata: {name: toggle, namespace: edits}
spec: {selector: name == 'target', types: [Ingress], ingress: [{action: ${isAllowed ? "Allow" : "Deny"}}]}
`;
}

/** Options for `waitFor`. Bad input must be handled before a connection would time out by itself. */
export const WAIT_OPTIONS = { timeoutMs: 45_000, intervalMs: 10 } as const;
