import assert from "node:assert/strict";
import { join } from "node:path";
import { CpuQuota, skipWithoutCpuQuota } from "../../harness/cpu-quota.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { clientTlsParameters } from "../../harness/tls.ts";
import { verifyingPlan } from "../../load/load-plan.ts";
import { runLoad } from "../../load/run-load.ts";
import type { Datastore, DatastoreLink } from "./datastores.ts";
import type { Fault } from "./fault.ts";
import type { Run } from "./run.ts";
import { type Replica, TYPHA_NODES } from "./topology.ts";
import { backlogResources, CLOSED, OPEN } from "./workload.ts";

const FOREVER = Number.POSITIVE_INFINITY;
const LAG_MS = 20_000;

/** Damages a replica's link to the datastore. */
type Impairment = (link: DatastoreLink, watches: Datastore["watches"]) => void;

const hang =
  (kind: keyof Datastore["watches"], onlyOpen = false): Impairment =>
  ({ proxy }, watches) =>
    proxy.delays.set(watches[kind], FOREVER, { onlyOpen });
const lag: Impairment = ({ proxy }) => proxy.delays.set("", LAG_MS);
const partition: Impairment = ({ tcp }) => tcp.blackHole();

/** Runs `action` while the links of `replicas` are impaired. */
async function impaired(run: Run, replicas: readonly Replica[], impair: Impairment, action: () => Promise<void>) {
  run.note(`impair the link of ${replicas.map(({ name }) => name).join(" and ")}`);
  for (const { link } of replicas) impair(link, run.topology.datastore.watches);
  await action();
  run.note("repair the links");
  for (const { link } of replicas) {
    link.proxy.delays.clear();
    link.tcp.restore();
  }
}

/** Brings both replicas and all nodes to the state that allows the most, with the agents on `replica`. */
async function open(run: Run, replica: Replica): Promise<void> {
  await run.write(OPEN);
  for (const each of run.topology.replicas) await run.waitUntilCurrent(each);
  await run.converge();
  await run.gather(replica);
}

/** Changes a policy, creates one, deletes one, and gives an address to another pod. */
async function close(run: Run): Promise<void> {
  await run.change(["policy"]);
  await run.write(CLOSED);
}

/** Lets the agents reach only the victim, and waits until it has admitted or refused each agent. */
async function offerToVictim(run: Run): Promise<void> {
  const { victim, figures } = run;
  run.route(victim);
  const answer = async (node: string): Promise<void> => {
    const refusals = victim.refusals(node);
    const isRefused = (): boolean => victim.refusals(node) > refusals;
    await run.until(`${victim.name} answers ${node}`, async () => isRefused() || victim.serves(node));
    run.note(`${victim.name} ${isRefused() ? "refuses" : "serves"} ${node}`);
    figures[isRefused() ? "refusals" : "admissions"]++;
  };
  await Promise.all(TYPHA_NODES.map(answer));
  await run.observe(10);
}

async function restartAgents(run: Run): Promise<void> {
  await Promise.all(TYPHA_NODES.map((node) => run.stopAgent(node, "SIGTERM")));
  for (const node of TYPHA_NODES) run.startAgent(node);
}

/**
 * Returns a fault in which the victim misses changes that the agents have applied. The first time, the agents then
 * fail over to it. The second time, they restart and find only the victim.
 */
function behind(name: string, impair: Impairment): Fault {
  return {
    name,
    target: "link",
    pairsWith: ["replica", "agent", "kernel", "datastore"],
    async inject(run, during) {
      for (const move of ["failover", "restart"]) {
        await open(run, run.other);
        run.isVictimBehind = true;
        await impaired(run, [run.victim], impair, async () => {
          if (move === "failover") await during();
          // The second fault may have replaced the impaired connections.
          impair(run.victim.link, run.topology.datastore.watches);
          await run.converge();
          await close(run);
          await run.converge();
          await run.waitForService([run.other]);
          if (move === "restart") await restartAgents(run);
          await offerToVictim(run);
        });
        run.isVictimBehind = false;
        run.route(...run.topology.replicas);
      }
    },
  };
}

/** Returns a fault in which the agents are on the victim when it misses changes. They must converge after `then`. */
function stranded(name: string, impair: Impairment, then: (run: Run) => Promise<void>): Fault {
  return {
    name,
    target: "link",
    async inject(run) {
      await open(run, run.victim);
      await impaired(run, [run.victim], impair, async () => {
        await close(run);
        await then(run);
        await run.converge();
      });
    },
  };
}

async function waitUntilUnready(run: Run, replica: Replica, reason: RegExp): Promise<void> {
  await run.until(`${replica.name} is not ready`, async () => {
    const { ready, text } = await replica.readiness();
    assert.ok(!ready, "The replica is ready");
    assert.match(text, reason);
  });
}

/** Restarts the replicas in turn. The remaining one must admit the agents without listing pods again. */
async function rollReplicas(run: Run): Promise<void> {
  for (const [old, remaining] of [
    [run.victim, run.other],
    [run.other, run.victim],
  ] as const) {
    const { podLists } = remaining.link.proxy;
    const startMs = performance.now();
    const admitted = run.waitForService([remaining]).then(() => Math.round(performance.now() - startMs));
    const [waitMs] = await Promise.all([admitted, run.stopReplica(old, "SIGTERM")]);
    run.note(`${remaining.name} served all agents after ${waitMs} ms`);
    run.figures.worstAdmissionMs = Math.max(run.figures.worstAdmissionMs, waitMs);
    run.startReplica(old);
    await run.waitUntilReady(old);
    // Like minReadySeconds, this gives the agents time to learn of the new endpoint.
    await run.observe(25);
    assert.equal(remaining.link.proxy.podLists, podLists, `${remaining.name} listed pods again`);
  }
}

/** Runs `action` while pods come and go, and other objects change. */
async function whileBusy(run: Run, action: () => Promise<void>): Promise<void> {
  let isDone = false;
  const write = async (): Promise<void> => {
    for (let step = 0; !isDone; step++) await (step % 10 === 0 ? run.change() : run.churn());
  };
  await Promise.all([write(), action().finally(() => (isDone = true))]);
}

/** Returns a fault that hits the replica that serves the agents. In a pair, that is the only current replica. */
function onServingReplica(name: string, inject: Fault["inject"]): Fault {
  return {
    name,
    target: "replica",
    async inject(run, during) {
      await run.gather(run.other);
      await inject(run, during);
    },
  };
}

const restartReplica = (name: string, signal: "SIGTERM" | "SIGKILL"): Fault =>
  onServingReplica(name, async (run, during) => {
    await Promise.all([during(), run.stopReplica(run.other, signal)]);
    await run.change();
    run.startReplica(run.other);
    await run.waitUntilReady(run.other);
  });

/** Moves the agents to a replica that holds one namespace's events. It must admit them at their first attempt. */
async function failOverToBacklog(run: Run): Promise<void> {
  const { victim, figures } = run;
  const { datastore } = run.topology;
  await open(run, run.other);
  run.note("another namespace exceeds its write rate");
  const resources = backlogResources();
  for (const resource of resources) await datastore.put(resource);
  await close(run);
  await run.converge();
  await run.until(`${victim.name} has a backlog`, () => victim.program.logTail(FOREVER).includes("write rate"));
  const { refusals } = figures;
  await offerToVictim(run);
  assert.equal(figures.refusals, refusals, `${victim.name} refused an agent because of a backlog`);
  await run.change(["policy"]);
  await run.converge();
  for (const resource of resources) await datastore.delete(resource);
}

/** Leaves the agents only a replica that is short of CPU. They fail over to it, and then restart without their state. */
async function throttleReplica(run: Run, during: () => Promise<void>): Promise<void> {
  const { victim } = run;
  const millicores = 50;
  await open(run, run.other);
  run.note(`limit ${victim.name} to ${millicores}m`);
  using quota = new CpuQuota();
  quota.set(millicores);
  quota.add(victim.program);
  await close(run);
  run.route(victim);
  await run.waitForService([victim]);
  await during();
  await run.converge();
  await Promise.all(TYPHA_NODES.map((node) => run.stopAgent(node, "SIGTERM")));
  for (const node of TYPHA_NODES) run.topology.deleteState(node);
  await run.change(["policy", "grant"]);
  // Without its state, an agent has no position that could keep it from an outdated replica.
  await run.waitUntilCurrent(victim);
  for (const node of TYPHA_NODES) run.startAgent(node);
  await run.converge();
}

/** The faults of the replicas, of their links to the datastore, and of their clients. */
export const TYPHA_FAULTS: readonly Fault[] = [
  behind("hung-policy-watches", hang("policies")),
  behind("hung-policy-connection", hang("policies", true)),
  behind("hung-pod-watches", hang("pods")),
  behind("hung-set-connection", hang("sets", true)),
  behind("lagging-replica", lag),
  behind("partitioned-replica", partition),
  stranded("failover-from-lagging-replica", lag, async (run) => {
    // Let the releases age, so that no margin of time covers them.
    for (let i = 0; i < 15; i++) await run.churn();
    run.route(run.other);
  }),
  // No client is ahead, so the replica has to notice by itself.
  stranded("unnoticed-hung-watch", hang("policies", true), async (run) => run.route(run.victim)),
  stranded("stale-replica", partition, (run) => waitUntilUnready(run, run.victim, /stale|no response/)),
  {
    name: "all-replicas-stale",
    target: "link",
    inject: (run, during) =>
      impaired(run, run.topology.replicas, partition, async () => {
        await during();
        for (const replica of run.topology.replicas) await waitUntilUnready(run, replica, /stale|no response/);
        await run.observe(75);
      }),
  },
  {
    name: "revoked-permission",
    target: "link",
    only: "kubernetes",
    pairsWith: ["agent", "kernel"],
    async inject(run, during) {
      const { datastore, replicas, links } = run.topology;
      await datastore.revoke?.("stagedkubernetesnetworkpolicies");
      // The API server authorizes a watch only when it starts.
      for (const { tcp } of links) tcp.resetConnections();
      for (const replica of replicas) await waitUntilUnready(run, replica, /StagedKubernetesNetworkPolic/i);
      await during();
      // No endpoint is ready now. The agents must get changes after a restart, with and without their saved state.
      for (const hasState of [true, false]) {
        await run.converge();
        await Promise.all(TYPHA_NODES.map((node) => run.stopAgent(node, "SIGTERM")));
        if (!hasState) for (const node of TYPHA_NODES) run.topology.deleteState(node);
        await run.change(["policy", "grant"]);
        for (const node of TYPHA_NODES) run.startAgent(node);
        await run.converge();
      }
      await datastore.revoke?.();
    },
  },
  restartReplica("replica-killed", "SIGKILL"),
  restartReplica("replica-drained", "SIGTERM"),
  onServingReplica("replica-paused", async (run, during) => {
    run.other.program.child.kill("SIGSTOP");
    await during();
    await run.observe(50);
    run.other.program.child.kill("SIGCONT");
  }),
  onServingReplica("silent-agent-connections", async (run, during) => {
    run.other.front.silenceConnections();
    await run.change(["policy"]);
    await during();
    await run.converge();
  }),
  onServingReplica("connection-limit", async (run, during) => {
    run.other.configure("MaxConnectionsUpperLimit = 1");
    await during();
    const served = (): Promise<boolean[]> => Promise.all(TYPHA_NODES.map((node) => run.other.serves(node)));
    // A replica sheds a client only to a peer that has room for it.
    if (run.isVictimBehind) await run.observe(50);
    else await run.until(`${run.other.name} sheds an agent`, async () => (await served()).includes(false));
    run.other.configure("");
  }),
  { name: "backlog-before-failover", target: "cluster", inject: failOverToBacklog },
  { name: "throttled-replica", target: "cluster", skip: skipWithoutCpuQuota, inject: throttleReplica },
  {
    name: "all-replicas-killed",
    target: "cluster",
    pairsWith: ["kernel"],
    async inject(run, during) {
      const { replicas } = run.topology;
      const killAll = () => Promise.all(replicas.map((replica) => run.stopReplica(replica, "SIGKILL")));
      await run.withoutKernelWrites(async () => {
        await killAll();
        for (const replica of replicas) run.startReplica(replica);
        await run.waitForService(replicas);
      });
      await killAll();
      await during();
      for (const replica of replicas) run.startReplica(replica);
    },
  },
  {
    name: "idle-rolling-restart",
    target: "cluster",
    runsFirst: true,
    async inject(run) {
      await run.gather(run.victim);
      await run.withoutKernelWrites(() => rollReplicas(run));
    },
  },
  {
    name: "busy-rolling-upgrade",
    target: "cluster",
    runsFirst: true,
    async inject(run) {
      await whileBusy(run, () => rollReplicas(run));
      // An agent that is killed does not resume the purge of a local address, so none may be under way.
      await run.converge();
      await Promise.all([restartAgents(run), run.change(["policy", "isolation", "set", "label"])]);
    },
  },
  {
    name: "bad-clients",
    target: "cluster",
    pairsWith: ["replica", "agent"],
    async inject(run, during) {
      const { cluster, replicas } = run.topology;
      const servers = replicas.map(({ port }) => ({ host: "127.0.0.1", port }));
      const plan = {
        ...verifyingPlan({ servers, tls: clientTlsParameters(cluster.tls.client), verifying: 3 }),
        bad: { "slow-reader": 2, "black-hole": 2, garbage: 4, "half-open": 4, flood: 1 },
        light: 30,
        storm: 10,
        stormEveryMs: 2000,
      };
      const end = new AbortController();
      let hasStarted = false;
      const program = join(REPOSITORY, "e2e/src/load/main.ts");
      const limits = { processes: 1, seconds: 3600, settleSeconds: 150, progressMs: 3000, signal: end.signal };
      const load = runLoad({ plan, program, ...limits, onProgress: () => (hasStarted = true) });
      const disturb = async (): Promise<void> => {
        await run.until("the clients have started", () => hasStarted);
        await during();
        await run.converge();
      };
      const [{ problems }] = await Promise.all([load, disturb().finally(() => end.abort())]);
      assert.deepEqual(problems, []);
    },
  },
];
