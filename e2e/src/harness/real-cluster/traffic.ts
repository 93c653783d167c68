/**
 * The network paths to and from the `server` pod, what NetworkPolicy semantics require of each, and how to probe them.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { CONTROL_PLANE, type DualStack } from "./addresses.ts";
import type { Cluster } from "./cluster.ts";
import { CLUSTER_WAIT } from "./deadline.ts";
import type { Outcomes, Target } from "./prober.ts";
import { CLUSTER_IPS, HOST_PORT, NODE_PORT, ALLOWED_EXTERNAL_HOST, type Policy, SERVER_PORT } from "./workloads.ts";

/**
 * A connection's required outcome under each test policy. A policy is omitted if Kubernetes does not define the
 * outcome.
 */
type Expectation = Partial<Record<Policy, "open" | "dropped">>;

export const ADMITTED: Expectation = { none: "open", deny: "dropped", allow: "open" };
export const NOT_ADMITTED: Expectation = { none: "open", deny: "dropped", allow: "dropped" };
const ALWAYS_OPEN: Expectation = { none: "open", deny: "open", allow: "open" };

/** A pod or host from which connections originate. */
interface Source {
  readonly name: string;
  /** The node from which the connections originate. Undefined if they come from outside the cluster. */
  readonly node?: string;
  /** Command prefix that enters the source's network namespace. */
  readonly enter: readonly string[];
  readonly bind?: DualStack;
}

export interface Path {
  readonly name: string;
  readonly source: Source;
  readonly target: Target;
  readonly expected: Expectation;
}

export type Destination = readonly [name: string, addresses: readonly string[], port: number];

interface Pod {
  readonly metadata: { name: string };
  readonly spec: { nodeName: string };
  readonly status: { podIPs: { ip: string }[]; containerStatuses: [{ containerID: string }] };
}

function podSource(cluster: Cluster, { metadata, spec, status }: Pod): Source {
  const container = status.containerStatuses[0].containerID.replace("containerd://", "");
  const script = `exec nsenter --net --target "$(cat /run/containerd/*/k8s.io/${container}/init.pid)" "$@"`;
  return {
    name: metadata.name,
    node: spec.nodeName,
    enter: [cluster.node(spec.nodeName).sandbox.enter, "sh", "-c", script, "-"],
  };
}

/** Returns the command prefix that enters the network namespace of a running pod in the default namespace. */
export async function enterPod(cluster: Cluster, name: string): Promise<readonly string[]> {
  return podSource(cluster, await cluster.get<Pod>("pod", name)).enter;
}

/** Returns the IPv4 and the IPv6 path from `source` to each destination. */
export function between(source: Source, destinations: readonly Destination[], expected: Expectation): Path[] {
  return destinations.flatMap(([name, addresses, port]) =>
    ([0, 1] as const).map((family) => {
      const host = addresses[family] ?? assert.fail(`${name} is not dual-stack`);
      const target = { host, port, ...(source.bind && { localAddress: source.bind[family] }) };
      return { name: `${source.name} to ${name} (${host})`, source, target, expected };
    }),
  );
}

async function findPods(cluster: Cluster): Promise<(name: string) => Pod> {
  const { items } = await cluster.get<{ items: Pod[] }>("pods");
  return (name) => items.find((item) => item.metadata.name === name) ?? assert.fail(`No pod ${name}`);
}

/** Lists the IPv4 and IPv6 network paths to probe for the currently running pods. */
export async function listPaths(cluster: Cluster): Promise<Path[]> {
  const find = await findPods(cluster);
  const pod = (name: string): Source => podSource(cluster, find(name));
  const node = (name: string): Source => ({ name, node: name, enter: [cluster.node(name).sandbox.enter] });
  const allowedExternal = {
    name: "allowed external host",
    enter: [cluster.controlPlane.enter],
    bind: ALLOWED_EXTERNAL_HOST,
  };
  const deniedExternal = { ...allowedExternal, name: "denied external host", bind: CONTROL_PLANE };
  const server = pod("server");

  const podIp: Destination = ["pod IP", find("server").status.podIPs.map(({ ip }) => ip), SERVER_PORT];
  const clusterIp: Destination = ["ClusterIP", CLUSTER_IPS, 80];
  const nodePort: Destination = ["NodePort", cluster.node("node-1").addresses, NODE_PORT];
  const hostPort: Destination = ["hostPort", cluster.node("node-1").addresses, HOST_PORT];
  return [
    ...between(pod("friend-1"), [podIp, clusterIp, nodePort, hostPort], ADMITTED),
    ...between(pod("stranger-1"), [podIp, clusterIp, nodePort, hostPort], NOT_ADMITTED),
    ...between(allowedExternal, [nodePort, hostPort], ADMITTED),
    ...between(deniedExternal, [nodePort, hostPort], NOT_ADMITTED),
    // A pod always accepts connections from its own node.
    ...between(node("node-1"), [podIp, clusterIp], ALWAYS_OPEN),
    ...between(server, [clusterIp], { none: "open", allow: "open" }),
    ...between(server, [[allowedExternal.name, ALLOWED_EXTERNAL_HOST, SERVER_PORT]], ADMITTED),
    ...between(server, [[deniedExternal.name, CONTROL_PLANE, SERVER_PORT]], NOT_ADMITTED),
    ...between(pod("friend-2"), [podIp, clusterIp], ADMITTED),
    ...between(pod("stranger-2"), [podIp, clusterIp, nodePort, hostPort], NOT_ADMITTED),
    ...between(node("node-2"), [podIp, clusterIp], NOT_ADMITTED),
    // kube-proxy on node-2 replaces the source address with the node's, which the policy does not admit.
    ...between(allowedExternal, [["remote NodePort", cluster.node("node-2").addresses, NODE_PORT]], NOT_ADMITTED),
  ];
}

/** Lists the IPv4 and IPv6 paths, without expectations, from each pod in `sources` to each echo pod in `servers`. */
export async function listPodPaths(
  cluster: Cluster,
  sources: readonly string[],
  servers: readonly string[],
): Promise<Path[]> {
  const find = await findPods(cluster);
  const destinations = servers.map(
    (name): Destination => [name, find(name).status.podIPs.map(({ ip }) => ip), SERVER_PORT],
  );
  return sources.flatMap((name) => between(podSource(cluster, find(name)), destinations, {}));
}

interface PathResult {
  readonly path: Path;
  readonly outcomes: Outcomes;
}

/**
 * Probes all network paths in parallel: once, or ten times a second for as long as `action` runs. `script` selects
 * another prober and its first arguments.
 */
export async function probePaths(
  paths: readonly Path[],
  action?: () => Promise<unknown>,
  script: readonly string[] = [join(import.meta.dirname, "prober.ts"), action === undefined ? "once" : "repeat"],
): Promise<PathResult[]> {
  const prober = [process.execPath, ...script];
  const probers = [...Map.groupBy(paths, (path) => path.source)].map(([source, group]) => {
    const child = execa({
      reject: false,
    })`${source.enter} ${prober} ${JSON.stringify(group.map((path) => path.target))}`;
    return { group, child };
  });
  try {
    await Promise.all(probers.map(({ child }) => Promise.race([once(child.stdout, "data"), child])));
    await action?.();
  } finally {
    for (const { child } of probers) child.stdin.end();
  }
  const results: PathResult[] = [];
  for (const { group, child } of probers) {
    const { failed, stdout, stderr } = await child;
    assert(!failed, `Failed to probe from ${group[0]?.source.name}: ${stderr}`);
    const outcomes = JSON.parse(stdout.slice(stdout.lastIndexOf("\n"))) as Outcomes[];
    results.push(...group.map((path, index) => ({ path, outcomes: outcomes[index] ?? assert.fail(stdout) })));
  }
  return results;
}

/**
 * Checks that `accept` returns true for every connection's outcome, and returns the number of connections. Otherwise
 * throws an error that lists the failing network paths.
 */
export function assertOutcomes(
  results: readonly PathResult[],
  accept: (outcome: string, path: Path) => boolean,
): number {
  const wrong = results.filter(({ path, outcomes }) => Object.keys(outcomes).some((outcome) => !accept(outcome, path)));
  const lines = wrong.map(({ path, outcomes }) => `\n  ${path.name}: ${JSON.stringify(outcomes)}`);
  assert(wrong.length === 0, `Unexpected outcomes on ${wrong.length} of ${results.length} paths:${lines.join("")}`);
  return results.flatMap(({ outcomes }) => Object.values(outcomes)).reduce((sum, count) => sum + count, 0);
}

/** Probes the cluster's network paths until one round matches what `policy` requires. Returns the number of paths. */
export function expectTraffic(cluster: Cluster, policy: Policy): Promise<number> {
  return waitFor(
    `traffic to follow policy "${policy}"`,
    async () => {
      const paths = (await listPaths(cluster)).filter((path) => policy in path.expected);
      return assertOutcomes(await probePaths(paths), (outcome, path) => outcome === path.expected[policy]);
    },
    CLUSTER_WAIT,
  );
}

/** Waits until the kubelet completes a readiness probe of `server` that started after this call. */
export async function expectKubeletProbes(cluster: Cluster): Promise<void> {
  const successes = async (): Promise<number> => {
    const metrics = await cluster.kubectl("get", "--raw", "/api/v1/nodes/node-1/proxy/metrics/probes");
    return Number(/^prober_probe_total\{.*pod="server".*result="successful"\} (\d+)$/m.exec(metrics)?.[1]);
  };
  const before = await successes();
  await waitFor(
    "kubelet probes of the server",
    async () => assert((await successes()) >= before + 2, "none succeeded"),
    CLUSTER_WAIT,
  );
}
