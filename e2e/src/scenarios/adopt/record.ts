/** Compares the flow record with the tables, as an administrator and as a tenant. */
import assert from "node:assert/strict";
import { type FlowPeer, type FlowRecord, localEnd, type RecordedFlow } from "@bulrush/proto/flows";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { issueKubeconfig } from "../../harness/real-cluster/control-plane.ts";
import { bulrushctl } from "../mistakes/clients.ts";
import { hostOf } from "./outside.ts";
import {
  type Call,
  CALLS,
  connectionsOf,
  describeCall,
  HOST_NETWORK,
  isInShop,
  NEXT_CALLS,
  ONE_WAY,
  SCAN,
  withoutRun,
  WORKLOADS,
} from "./shop.ts";

/** Returns the name that a peer has in the tables. */
function idOf({ kind, name, namespace, address }: FlowPeer): string {
  if (kind === "node") return HOST_NETWORK;
  if (kind === "workload") return withoutRun(`${namespace}/${name}`);
  return (kind === "external" ? hostOf(address) : undefined) ?? `${kind} ${namespace ?? address}`;
}

function describeFlow({ direction, source, destination, protocol, port }: RecordedFlow): string {
  return `${direction}: ${idOf(source)} -> ${idOf(destination)} ${protocol}/${port}`;
}

/** Describes a call as each of its ends in the shop must record it. */
function flowsOf(call: Call): string[] {
  const directions = [isInShop(call.from) && "egress", isInShop(call.to) && "ingress"];
  return directions.flatMap((direction) => (direction ? `${direction}: ${describeCall(call)}` : []));
}

export async function readRecord(cluster: Cluster, args = "-n shop"): Promise<FlowRecord> {
  return JSON.parse((await bulrushctl(cluster, `flows ${args} -o json`)).stdout) as FlowRecord;
}

/**
 * Asserts that the answered flows of the shop are exactly the application's calls and the kubelets' probes, and that
 * the one-way datagrams and the port scan are recorded as unanswered.
 */
export function expectObserved({ flows }: FlowRecord): void {
  const probes = WORKLOADS.flatMap(({ id, ports: [port] }): Call[] =>
    port === undefined ? [] : [{ from: HOST_NETWORK, to: id, protocol: "tcp", port, via: "ipv4" }],
  );
  const expected = new Set([...connectionsOf(CALLS), ...probes].flatMap(flowsOf));
  const answered = flows.filter((flow) => flow.answered > 0 && localEnd(flow).namespace === "shop");
  const actual = new Set(answered.map(describeFlow));
  assert.deepEqual(
    { missing: [...expected.difference(actual)], unexpected: [...actual.difference(expected)] },
    { missing: [], unexpected: [] },
  );
  const unanswered = new Set(flows.filter((flow) => flow.answered === 0).map(describeFlow));
  assert.deepEqual([...new Set([ONE_WAY, ...SCAN].flatMap(flowsOf)).difference(unanswered)], []);
}

/**
 * Asserts that the record has denials, and none of a legitimate connection. This finds a denied packet that a
 * retransmission has hidden from its client.
 */
export async function expectNoLegitimateDenial(cluster: Cluster): Promise<void> {
  const { flows } = await readRecord(cluster, "-n shop --verdict deny");
  assert.ok(flows.length > 0, "The record has no denials");
  const legitimate = new Set(connectionsOf([...CALLS, ...NEXT_CALLS, ONE_WAY]).flatMap(flowsOf));
  assert.deepEqual(
    flows.filter((flow) => legitimate.has(describeFlow(flow))),
    [],
  );
}

/** Asserts that a user who may read only `monitoring` sees its flows, and nothing about the shop's workloads. */
export async function expectTenantView(cluster: Cluster): Promise<void> {
  const { controlPlane } = cluster;
  controlPlane.write("alice.conf", await issueKubeconfig(controlPlane, "alice"));
  await controlPlane.shell(`
    kubectl -n monitoring create rolebinding alice --clusterrole edit --user alice
    kubectl -n kube-system create rolebinding alice-flows --role bulrush-flows --user alice
    kubectl -n monitoring create serviceaccount bulrush-viewer
    kubectl -n monitoring create rolebinding bulrush-viewer --clusterrole view --serviceaccount monitoring:bulrush-viewer
    kubectl --kubeconfig alice.conf config set-context --current --namespace monitoring`);
  const { flows } = await readRecord(cluster, "-A --kubeconfig alice.conf");
  assert.deepEqual(new Set(flows.map((flow) => localEnd(flow).namespace)), new Set(["monitoring"]));
  assert.ok(flows.map(describeFlow).includes("egress: monitoring/prometheus -> hidden shop tcp/9102"));
  assert.doesNotMatch(JSON.stringify(flows), /statsd|shop\/web/);
  const { stdout, stderr } = await bulrushctl(cluster, "suggest --kubeconfig alice.conf");
  assert.match(stdout, /any pod in shop/);
  assert.doesNotMatch(stdout + stderr, /statsd|shop\/web|No Namespace/);
  const refused = await bulrushctl(cluster, "flows -n shop --kubeconfig alice.conf", undefined, 1);
  assert.match(refused.stderr, /403|forbidden/i);
}
