import { type Clock, sleep } from "@bulrush/base";
import { type FaultProxy, waitFor } from "@bulrush/testkit";
import type { ApiProxy } from "../../harness/kube/api-proxy.ts";
import type { KubeServer } from "../../harness/kube/kube-server.ts";

export interface FaultContext {
  readonly server: KubeServer;
  /** The syncers connect to the API server through `tcpProxy` and then the HTTP-level `proxy`. */
  readonly tcpProxy: FaultProxy;
  readonly proxy: ApiProxy;
  readonly clock: Clock;
  /** Waits until the writer has made `count` more changes. */
  readonly waitForChanges: (count: number) => Promise<void>;
}

/** Counters of the events that must each occur at least once for a churn run to be valid. */
export interface Coverage {
  /** Number of watches whose connection was closed by the proxy. */
  cutWatches: number;
  /** Number of times the API server was killed with watches open and then restarted. */
  restarts: number;
  /** Number of etcd compactions. */
  compactions: number;
  /** Number of watches that received 410 Gone. */
  expiredWatches: number;
  /** Number of paginated lists whose continue token was rejected with 410 Gone. */
  expiredContinuations: number;
  lists: number;
  namespacesDeleted: number;
}

/** A disruption of the API server, etcd or the network. `run()` resolves when the disruption has ended. */
export interface Fault {
  readonly name: string;
  /** Whether `--quick` runs skip the fault. */
  readonly isLong?: boolean;
  run(context: FaultContext, coverage: Coverage): Promise<void>;
}

const NEVER = new AbortController().signal;
/**
 * Number of writes to make before compacting etcd, so that the compaction discards the revision from which a syncer
 * will try to resume.
 */
const CHANGES_BEFORE_COMPACTION = 10;

/** Kills the API server, runs `whileDown`, and restarts the server. */
async function replaceServer(context: FaultContext, coverage: Coverage, whileDown: () => Promise<void>): Promise<void> {
  const { server, proxy } = context;
  const before = server.apiserver.pid;
  await waitFor("a watch is open", () => proxy.openWatches > 0);
  await server.apiserver.kill();
  await waitFor("the killed API server's watches close", () => proxy.openWatches === 0);
  await whileDown();
  await server.restart();
  if (server.apiserver.pid !== before && before !== 0) coverage.restarts++;
}

async function compact({ server }: FaultContext, coverage: Coverage): Promise<void> {
  await server.etcd.compact();
  coverage.compactions++;
}

export const FAULTS: readonly Fault[] = [
  {
    name: "watches throttled and etcd compacted, then compacted again during the relist",
    async run(context, coverage) {
      const { proxy, waitForChanges } = context;
      const { expiredWatches, expiredContinuations } = proxy.traffic;
      await waitFor("a watch is open", () => proxy.openWatches > 0);
      coverage.cutWatches += proxy.openWatches;
      await proxy.throttleWatches(async () => {
        await waitForChanges(CHANGES_BEFORE_COMPACTION);
        await compact(context, coverage);
        proxy.beforeNextContinuation(async () => {
          await waitForChanges(CHANGES_BEFORE_COMPACTION);
          await compact(context, coverage);
        });
      });
      await waitFor("a watch receives 410 Gone", () => proxy.traffic.expiredWatches > expiredWatches);
      await waitFor(
        "a list continuation receives 410 Gone",
        () => proxy.traffic.expiredContinuations > expiredContinuations,
      );
    },
  },
  {
    name: "API server killed",
    run: (context, coverage) => replaceServer(context, coverage, () => Promise.resolve()),
  },
  {
    name: "API server paused for one second",
    async run({ server, clock }) {
      server.apiserver.pause();
      await sleep(clock, 1000, NEVER);
      server.apiserver.resume();
    },
  },
  {
    name: "etcd compacted",
    run: (context, coverage) => compact(context, coverage),
  },
  {
    name: "watches disconnected",
    isLong: true,
    async run({ tcpProxy, proxy, waitForChanges }, coverage) {
      await waitFor("a watch is open", () => proxy.openWatches > 0);
      coverage.cutWatches += proxy.openWatches;
      tcpProxy.refuse();
      await waitForChanges(CHANGES_BEFORE_COMPACTION);
      tcpProxy.restore();
    },
  },
  {
    name: "open connections black-holed",
    isLong: true,
    async run({ tcpProxy, proxy, waitForChanges }) {
      const { watches } = proxy.traffic;
      await waitFor("a watch is open", () => proxy.openWatches > 0);
      tcpProxy.silenceConnections();
      await waitForChanges(CHANGES_BEFORE_COMPACTION);
      await waitFor("an idle watch is restarted", () => proxy.traffic.watches > watches);
    },
  },
  {
    name: "etcd killed",
    isLong: true,
    run: ({ server }) => server.etcd.daemon.restart(),
  },
  {
    name: "API server killed and etcd compacted before the restart",
    run: (context, coverage) => replaceServer(context, coverage, () => compact(context, coverage)),
  },
];

/** Returns the names of the {@link Coverage} events that never occurred in a run. */
export function missingCoverage(coverage: Coverage): string[] {
  return Object.entries(coverage)
    .filter(([, count]) => !(count > 0))
    .map(([name]) => name);
}
