import assert from "node:assert/strict";
import { ApiProxy } from "../../harness/kube/api-proxy.ts";
import { IDLE_TIMEOUT_MS } from "./datastores.ts";
import type { Fault } from "./fault.ts";
import type { Run } from "./run.ts";

/** The documented time in which the nodes enforce a restored datastore. */
const RESTORE_MS = 60_000;

/** Raises etcd's revision without changing an object. */
async function advanceRevision({ topology }: Run, writes: number): Promise<void> {
  const request = { method: "POST", body: JSON.stringify({ key: btoa("/unrelated") }) };
  for (let i = 0; i < writes; i++) {
    const response = await fetch(`${topology.datastore.etcd.endpoint}/v3/kv/put`, request);
    assert.ok(response.ok, await response.text());
  }
}

async function compact(run: Run): Promise<void> {
  run.note("compact etcd");
  await advanceRevision(run, 2);
  await run.topology.datastore.etcd.compact();
}

/** Replaces etcd's data with a backup, or with nothing. No client sees the datastore before `prepare` has finished. */
async function replaceData(run: Run, backup: string | undefined, prepare?: () => Promise<void>): Promise<void> {
  const { datastore, links } = run.topology;
  run.note(backup === undefined ? "erase the datastore" : "restore the datastore");
  for (const { tcp } of links) tcp.refuse();
  await datastore.server.kill();
  await datastore.etcd.restore(backup);
  await prepare?.();
  if (!datastore.server.isRunning) await datastore.server.restart();
  for (const { tcp } of links) tcp.restore();
}

/**
 * Returns a fault that takes a backup, lets the nodes enforce later changes, and calls `inject` to lose those.
 *
 * @param lostRevisions Number of revisions between the backup and the changes.
 */
function restoring(
  name: string,
  lostRevisions: number,
  inject: (run: Run, restore: (prepare?: () => Promise<void>) => Promise<void>) => Promise<void>,
): Fault {
  return {
    name,
    target: "datastore",
    async inject(run) {
      await run.converge();
      const { states } = run;
      const backup = run.topology.datastore.etcd.backUp();
      // Until the round ends, a replica may still have the data from before the restore, with its higher revisions.
      run.except(run.topology.nodes, "rollback", run.roundStartMs, true);
      await advanceRevision(run, lostRevisions);
      await run.change(["policy", ...(lostRevisions > 0 ? ["grant", "isolation", "owner"] : [])]);
      await run.converge();
      await inject(run, (prepare) => {
        run.record(states);
        return replaceData(run, backup, prepare);
      });
      await run.converge(RESTORE_MS);
    },
  };
}

/** Returns a fault that disturbs the datastore between two sets of changes. */
function outage(name: string, inject: (run: Run) => Promise<void>): Fault {
  return {
    name,
    target: "datastore",
    async inject(run, during) {
      await during();
      await inject(run);
      await run.change();
    },
  };
}

/** Lets every link's idle timeout pass twice. Neither Typha, nor an agent's syncer or discovery, may list anything. */
async function waitBehindIdleProxy(run: Run): Promise<void> {
  const { links, datastore } = run.topology;
  const countLists = (): number[] => links.map(({ proxy }) => proxy.lists);
  await run.converge();
  const before = countLists();
  const endMs = performance.now() + 2 * IDLE_TIMEOUT_MS + 5000;
  await run.until("the idle timeout has passed twice", () => performance.now() > endMs, 3 * IDLE_TIMEOUT_MS);
  assert.deepEqual(countLists(), before, "A process listed again although nothing had failed");
  // Only the agents' discovery has a watch that stays silent.
  const hasClosedConnections = links.some(({ tcp }) => tcp.idleTimeouts > 0);
  if (datastore.name === "kubernetes") assert.ok(hasClosedConnections, "The proxy closed no connection");
  await run.change();
}

/** The faults of the datastore, and of all connections to it. */
export const DATASTORE_FAULTS: readonly Fault[] = [
  restoring("restore", 300, (_, restore) => restore()),
  // This does what `etcdutl snapshot restore --bump-revision --mark-compacted` does.
  restoring("restore-with-bump", 100, (run, restore) =>
    restore(async () => {
      await advanceRevision(run, 300);
      await compact(run);
    }),
  ),
  // The processes see nothing until the revision has passed theirs. On etcd, a different policy has the lost revision.
  restoring("restore-overtaken", 0, async (run, restore) => {
    for (const { child } of run.topology.programs) child.kill("SIGSTOP");
    await restore();
    await run.change(["policy"]);
    await advanceRevision(run, 100);
    for (const { child } of run.topology.programs) child.kill("SIGCONT");
  }),
  // The saved states have revisions that no running replica has seen.
  restoring("restore-while-down", 300, async (run, restore) => {
    const nodes = run.liveNodes;
    await Promise.all(nodes.map((node) => run.stopAgent(node, "SIGTERM")));
    await run.stopReplica(run.other, "SIGKILL");
    await restore();
    run.startReplica(run.other);
    await run.waitUntilReady(run.other);
    for (const node of nodes) run.startAgent(node);
  }),
  {
    name: "rebuild",
    target: "cluster",
    async inject(run) {
      const { datastore, nodes } = run.topology;
      // The new datastore has pods before it has policies.
      run.except(nodes, "anything", performance.now(), true);
      await replaceData(run, undefined);
      await datastore.initialize();
      for (const resource of run.resources)
        await run.until(`the datastore stores ${resource.metadata.name}`, () =>
          datastore.put(resource).then(() => true),
        );
      await run.change(["policy", "grant", "set", "label"]);
      // A connection that was opened while a pod had no policy is ended only later, so keep replacing the connections.
      const timer = setInterval(() => run.probes.reconnect(nodes), 1000);
      await run.converge(RESTORE_MS).finally(() => clearInterval(timer));
    },
  },
  outage("compaction", compact),
  outage("compaction-while-disconnected", async (run) => {
    for (const { tcp } of run.topology.links) tcp.refuse();
    await run.change();
    await compact(run);
    for (const { tcp } of run.topology.links) tcp.restore();
  }),
  {
    ...outage("compaction-during-relist", async (run) => {
      const { proxy } = run.other.link;
      assert.ok(proxy instanceof ApiProxy);
      const { expiredWatches, expiredContinuations } = proxy.traffic;
      await proxy.throttleWatches(async () => {
        await compact(run);
        proxy.beforeNextContinuation(() => compact(run));
      });
      await run.until("a watch expires", () => proxy.traffic.expiredWatches > expiredWatches);
      await run.until("a list expires", () => proxy.traffic.expiredContinuations > expiredContinuations);
    }),
    only: "kubernetes",
  },
  outage("server-killed", ({ topology }) => topology.datastore.server.restart()),
  outage("server-paused", async (run) => {
    run.topology.datastore.server.pause();
    await run.observe(25);
    run.topology.datastore.server.resume();
  }),
  { ...outage("etcd-killed", ({ topology }) => topology.datastore.etcd.daemon.restart()), only: "kubernetes" },
  {
    ...outage("compaction-while-server-is-down", async (run) => {
      await run.topology.datastore.server.kill();
      await compact(run);
      await run.topology.datastore.server.restart();
    }),
    only: "kubernetes",
  },
  { ...outage("silent-connections", async (run) => run.victim.link.tcp.silenceConnections()), target: "link" },
  { name: "idle-proxy", target: "link", runsFirst: true, inject: waitBehindIdleProxy },
];
