import assert from "node:assert/strict";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { CpuQuota, skipWithoutCpuQuota } from "../../harness/cpu-quota.ts";
import { startBusyNeighbor } from "../../harness/lab/busy-neighbor.ts";
import { nftGeneration } from "../../harness/lab/guarded-fixture.ts";
import type { Fault } from "./fault.ts";
import { waitForNoDrift } from "./kernel-faults.ts";
import type { Run } from "./run.ts";
import { TYPHA_NODES } from "./topology.ts";

/** Returns a fault that hits a random node that has converged. */
function onNode(name: string, inject: (run: Run, node: string) => Promise<void>): Fault {
  return {
    name,
    target: "agent",
    async inject(run) {
      await run.converge();
      await inject(run, run.choices.pick(run.liveNodes));
    },
  };
}

/** Returns a fault that kills an agent while nothing changes. Its successor must only empty the verdict cache. */
function idleRestart(name: string, hasState: boolean): Fault {
  return onNode(name, (run, node) =>
    run.withoutKernelWrites(async () => {
      await run.stopAgent(node, "SIGKILL");
      if (!hasState) run.topology.deleteState(node);
      await run.observe(10);
      run.startAgent(node);
      await waitForNoDrift(run, node);
    }, node),
  );
}

/** Kills all replicas and the datastore, reboots `nodes`, and runs `action` before the control plane returns. */
async function rebootAlone(run: Run, nodes: readonly string[], action: () => Promise<void>): Promise<void> {
  const { datastore, replicas } = run.topology;
  // Give the agents time to save the last change.
  await run.observe(25);
  for (const replica of replicas) await run.stopReplica(replica, "SIGKILL");
  await datastore.server.kill();
  for (const node of nodes) await run.stopAgent(node, "SIGKILL");
  run.note(`reboot ${nodes.join(", ")}`);
  run.except(nodes, "drops");
  run.topology.boot(nodes);
  run.probes.reconnect(nodes);
  await run.observe(5);
  await action();
  await datastore.server.restart();
  await run.change();
  for (const replica of replicas) run.startReplica(replica);
}

/** Makes a node's agent follow changes, and then catch up after a restart. `onStart` runs when its successor starts. */
async function changeAndRestart(run: Run, node: string, onStart?: () => void): Promise<void> {
  await run.change();
  await run.converge();
  await run.stopAgent(node, "SIGTERM");
  await run.change();
  run.startAgent(node);
  onStart?.();
  await run.converge();
  await waitForNoDrift(run, node);
}

async function throttleAgent(run: Run, node: string): Promise<void> {
  const millicores = 50;
  run.note(`limit the agent of ${node} to ${millicores}m`);
  using quota = new CpuQuota();
  quota.set(millicores);
  const throttle = (): void => quota.add(run.topology.cluster.agent(node));
  throttle();
  await changeAndRestart(run, node, throttle);
}

async function runBesideBusyNeighbor(run: Run, node: string): Promise<void> {
  run.note(`another program keeps committing to nftables on ${node}`);
  const { namespace } = must(run.topology.cluster.network.host(node), node);
  // At this rate, even an agent with a whole core cannot list all chains between two commits.
  using _ = startBusyNeighbor(namespace, 100);
  await changeAndRestart(run, node);
}

/** The faults of the agents and of their saved state. */
export const AGENT_FAULTS: readonly Fault[] = [
  idleRestart("agent-killed", true),
  idleRestart("agent-killed-without-state", false),
  onNode("agent-killed-during-apply", async (run, node) => {
    const generation = nftGeneration(run.topology.cluster, node) + run.choices.below(2);
    const written = run.change(["ballast", "policy", "grant", "isolation", "set"]);
    // The second transaction may never come, because the agent can apply all changes in one.
    const endMs = performance.now() + 1000;
    const hasCommitted = (): boolean =>
      nftGeneration(run.topology.cluster, node) > generation || performance.now() > endMs;
    await Promise.all([written, waitFor(hasCommitted, { intervalMs: 1 }).then(() => run.stopAgent(node, "SIGKILL"))]);
    await run.observe(10);
    run.startAgent(node);
    await waitForNoDrift(run, node);
  }),
  {
    name: "agent-down",
    target: "agent",
    pairsWith: ["replica", "datastore"],
    async inject(run, during) {
      const node = run.choices.pick(run.topology.nodes);
      await run.stopAgent(node, "SIGTERM");
      await during();
      run.startAgent(node);
      await waitForNoDrift(run, node);
    },
  },
  { ...onNode("throttled-agent", throttleAgent), skip: skipWithoutCpuQuota },
  onNode("busy-neighbor", runBesideBusyNeighbor),
  onNode("full-disk", async (run, node) => {
    const file = (name: string): string => join(run.topology.stateDir(node), name);
    const fill = (): void => assert.throws(() => writeFileSync(file("filler"), Buffer.alloc(2 ** 25 + 1)), /ENOSPC/);
    await run.stopAgent(node, "SIGTERM");
    // The agent deletes its flow spool before its first upload, which would make room for its state.
    rmSync(file("flows"), { recursive: true, force: true });
    fill();
    run.startAgent(node);
    await run.until("saving fails", () => !existsSync(file("base")));
    // The agent has freed space by deleting its state.
    fill();
    await run.change(["policy"]);
    await run.converge();
    rmSync(file("filler"));
    await run.until("saving resumes", () => existsSync(file("base")));
  }),
  {
    name: "reboot",
    target: "cluster",
    inject: (run) =>
      rebootAlone(run, run.topology.nodes, async () => {
        for (const node of run.topology.nodes) run.startAgent(node);
        await run.converge();
      }),
  },
  {
    name: "reboot-after-failed-start",
    target: "cluster",
    async inject(run) {
      const node = run.choices.pick(TYPHA_NODES);
      const file = (name: string): string => join(run.topology.stateDir(node), name);
      await rebootAlone(run, [node], async () => {
        rmSync(file("rejected.base"), { force: true });
        // An agent leaves this file behind if it is killed while it starts from its saved state.
        writeFileSync(file("starting"), "");
        const startMs = performance.now();
        run.startAgent(node);
        await run.until("the agent sets its state aside", () => existsSync(file("rejected.base")));
        await run.observe(25);
        const passed = run.history.packets.filter((each) => each.passed && each.atMs > startMs);
        assert.ok(!passed.some(({ flow }) => flow.node === node), `${node} has no state, but lets packets through`);
      });
    },
  },
];
