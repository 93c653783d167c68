/** The demo's first part: how Typha spreads its clients, delivers a policy, and loses and regains a replica. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { must, pluralize } from "@bulrush/base";
import { describeFlow } from "../harness/lab/matrix.ts";
import type { ProbedFlow } from "../harness/lab/pod-flows.ts";
import { DROP_INTERVAL_SECONDS, POLL_INTERVAL_SECONDS, TIMEOUT_MS } from "./control-plane.ts";
import type { DemoCluster } from "./demo-cluster.ts";
import { drawLoad, isEven, isSettled, placementOf, replicaOf, type ReplicaLoad } from "./fleet-load.ts";
import { LiveLines, print } from "./print.ts";

/** With the sample's two nodes, the cluster has the size of the example in docs/how-to/scale-typha.md. */
export const SIMULATED_NODES = 58;
/** The sample's policy that this part adds. Load the sample without it first. */
export const ADDED_POLICY = "lab-egress";
/** The node of the pod that the policy selects. */
const ENFORCING_NODE = "oak";
/** The policy denies the first flow and allows the second. Neither involves the shop, whose record the second part reads. */
const DENIED_FLOW = "lab/intern infra/dns TCP/53";
const ALLOWED_FLOW = "lab/intern infra/dns UDP/53";

const REDRAW_INTERVAL_MS = 100;
/**
 * How long an uneven load may stay unchanged before the wait for an even one ends. Typha does not move a client twice
 * in ten minutes, so a user who keeps killing replicas can leave it without a client to move.
 */
const MAX_STALL_MS = 30_000;

/** Shows the four steps. Throws if a packet does not have the verdict of the policy. */
export async function showFanOut(cluster: DemoCluster): Promise<void> {
  const nodes = cluster.nodes.length;
  print(`\nFAN-OUT. Three Typhas stream policy to the agents of ${nodes} nodes over TLS.`, "bold");
  if (cluster.hasKernel)
    print(
      `${cluster.realNodes.join(" and ")} run real agents and pods. The other agents are simulated: they only receive.`,
    );
  else print("All agents are simulated here: they only receive.");
  print(
    `For speed, a replica polls the others every ${POLL_INTERVAL_SECONDS} s, and may move a client every ${DROP_INTERVAL_SECONDS} s.`,
  );

  print("\n1. The replicas share the connections. The limit is a replica's share with one down, plus 20%.", "bold");
  await watchLoad(cluster, "even");

  print(`\n2. Add the policy ${ADDED_POLICY}. Typha sends it only to the nodes that need it.`, "bold");
  await addPolicy(cluster);

  const load = await cluster.controlPlane.readLoad();
  const victim = must(replicaOf(load, ENFORCING_NODE), `the replica of ${ENFORCING_NODE}`);
  print(`\n3. Kill ${victim}, which serves ${ENFORCING_NODE}. Its clients move, and the limit rises.`, "bold");
  const failover = killReplica(cluster, victim);
  const [probes] = await Promise.all([probeUntil(failover, cluster), failover]);
  if (cluster.hasKernel) printProbes(probes);

  print(
    `\n4. Start ${victim} again. The limit falls, and the others hand clients over until the load is even.`,
    "bold",
  );
  await startReplica(cluster, victim);
}

/** Kills a replica, and shows the load once its clients have moved. */
export async function killReplica(cluster: DemoCluster, name: string): Promise<void> {
  const before = placementOf(await cluster.controlPlane.readLoad());
  const clientIds = [...before].flatMap(([id, replica]) => (replica === name ? id : []));
  const startMs = performance.now();
  await cluster.controlPlane.killTypha(name);
  let reconnectedMs: number | undefined;
  await watchLoad(cluster, "settled", (load) => {
    const placement = placementOf(load);
    if (clientIds.every((id) => placement.has(id))) reconnectedMs ??= performance.now();
  });
  const elapsed = formatSeconds(must(reconnectedMs, "the time of the last reconnect") - startMs);
  printDetail(`${pluralize(clientIds.length, "client")} moved, and had caught up within ${elapsed} of the kill.`);
}

/** Starts a replica, and shows the load once it is even. */
export async function startReplica(cluster: DemoCluster, name: string): Promise<void> {
  const before = placementOf(await cluster.controlPlane.readLoad());
  const startMs = performance.now();
  cluster.controlPlane.startTypha(name);
  const load = await watchLoad(cluster, "even");
  const elapsed = formatSeconds(performance.now() - startMs);
  const moved = [...placementOf(load)].filter(([id, replica]) => before.get(id) !== replica);
  const outcome = isEven(load)
    ? `The load was even ${elapsed} after the start.`
    : "The others stay, because Typha does not move a client twice in ten minutes.";
  printDetail(`${pluralize(moved.length, "client")} moved. ${outcome}`);
}

/**
 * Draws the replicas' load until every client is served and, if `goal` is "even", until none needs to move. Returns the
 * last load. `onLoad` receives each reading.
 */
export async function watchLoad(
  cluster: DemoCluster,
  goal: "settled" | "even",
  onLoad?: (load: readonly ReplicaLoad[]) => void,
): Promise<readonly ReplicaLoad[]> {
  const display = new LiveLines();
  let previous = "";
  let changedMs = performance.now();
  for (;;) {
    const load = await cluster.controlPlane.readLoad();
    onLoad?.(load);
    const lines = drawLoad(load, cluster.realNodes).map(indent);
    const picture = lines.join("\n");
    if (picture !== previous) {
      display.update(lines);
      previous = picture;
      changedMs = performance.now();
    }
    const stalledMs = performance.now() - changedMs;
    const isSpread = goal === "settled" || isEven(load) || stalledMs > MAX_STALL_MS;
    if (isSettled(load, cluster.nodes.length) && isSpread) {
      display.finish(lines);
      return load;
    }
    assert.ok(stalledMs < TIMEOUT_MS, `The Typhas do not serve all ${cluster.nodes.length} clients:\n${picture}`);
    await sleep(REDRAW_INTERVAL_MS);
  }
}

async function addPolicy(cluster: DemoCluster): Promise<void> {
  const [before = assert.fail(DENIED_FLOW)] = await probe(cluster, [DENIED_FLOW]);
  const { writtenAtMs } = await cluster.load();
  await cluster.waitForSync();
  const elapsedMs = Math.round(performance.now() - writtenAtMs);
  const [after = assert.fail(DENIED_FLOW)] = await probe(cluster, [DENIED_FLOW]);
  const receivers = await cluster.nodesWithPolicy(ADDED_POLICY);
  const nodes = cluster.nodes.length;
  const result = cluster.hasKernel ? "in the kernel" : "acknowledged";
  printDetail(
    `${receivers.length} of ${nodes} nodes received it (${receivers.join(", ")}). It was ${result} within ${elapsedMs} ms of the write.`,
  );
  const verdicts = `${verdictOf(before)} before, ${verdictOf(after)} after`;
  printDetail(`${describeFlow(before)}: ${verdicts} (${cluster.hasKernel ? "real packets" : "computed"}).`);
}

/** Probes the flows. Throws if one does not have the verdict that `explain` gives it. */
async function probe(cluster: DemoCluster, names: readonly string[]): Promise<ProbedFlow[]> {
  const flows = await cluster.flows(names);
  for (const flow of flows)
    assert.equal(flow.connects, flow.explained, `${describeFlow(flow)} was ${verdictOf(flow)}, against the policy`);
  return flows;
}

/** Probes a denied and an allowed flow repeatedly until `event` settles. Without a kernel, probes nothing. */
async function probeUntil(event: Promise<unknown>, cluster: DemoCluster): Promise<ProbedFlow[]> {
  const state = { isOver: !cluster.hasKernel };
  const end = (): void => void (state.isOver = true);
  event.then(end, end);
  const probes: ProbedFlow[] = [];
  // A denied probe waits for its timeout, which sets the pace.
  while (!state.isOver) probes.push(...(await probe(cluster, [DENIED_FLOW, ALLOWED_FLOW])));
  return probes;
}

function printProbes(probes: readonly ProbedFlow[]): void {
  const count = (isAllowed: boolean): string => {
    const sent = probes.filter(({ explained }) => explained === isAllowed);
    const asExpected = sent.filter(({ connects }) => connects === isAllowed);
    return `${asExpected.length} of ${sent.length}`;
  };
  printDetail(`Meanwhile, ${count(false)} denied probes stayed denied, and ${count(true)} allowed probes got a reply.`);
}

function verdictOf({ connects }: ProbedFlow): string {
  return connects ? "allowed" : "denied";
}

function formatSeconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}

function indent(line: string): string {
  return `   ${line}`;
}

function printDetail(line: string): void {
  print(indent(line));
}
