import { setMaxListeners } from "node:events";
import { abortable, type Clock, messageOf, withTimeout } from "@bulrush/base";
import { type PeerFlowQuery, ROUTES } from "@bulrush/proto/admin";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";
import { httpError, tenantOf } from "@bulrush/server";
import { FairPool } from "@bulrush/service";
import type { Fleet } from "../fleet/fleet.ts";
import type { TyphaReplica } from "../rebalance/typha-endpoints.ts";
import { fetchReplica, requestReplica } from "../server/fetch-replica.ts";
import type { SyncTlsSettings } from "../server/tls-material.ts";
import type { AgentFlows } from "./agent-flows.ts";
import type { FlowQueryOptions } from "./flow-access.ts";
import { FlowMerger } from "./flow-merger.ts";
import { readRecord } from "./read-record.ts";
import type { NextTurn } from "./turns.ts";

/** Within the 10 s for which the sync port keeps a request open. */
const TIMEOUT_MS = 7000;
/** The part of the remaining time that another replica may wait for its agents. The rest is for its answer. */
const REPLICA_TIME_SHARE = 0.7;
const CONNECT_TIMEOUT_MS = 2000;
const MAX_QUERIES = 12;
const MAX_NODE_LIST_BYTES = 4 * 1024 * 1024;

interface Options {
  readonly clock: Clock;
  readonly tls: SyncTlsSettings | undefined;
  readonly agents: Pick<AgentFlows, "nodes" | "read">;
  readonly fleet: Pick<Fleet, "otherReplicas">;
  /** Returns the Nodes that should run an agent, or undefined if they are unknown. */
  readonly nodes: () => readonly string[] | undefined;
  readonly nextTurn: NextTurn;
}

/** A query in progress. */
interface Run {
  readonly query: FlowQuery;
  readonly caller: string;
  readonly merger: FlowMerger;
  readonly signal: AbortSignal;
  /** Monotonic. */
  readonly deadlineMs: number;
  /** The nodes that some replica has been asked to read. */
  readonly assigned: Set<string>;
}

/**
 * Reads the flow records of all nodes. Each node is assigned to the first replica that lists it, so it counts once.
 *
 * ```
 *  query --+--> this replica's agents -----------------------------------------+--> FlowMerger
 *          +--> each other replica: GET /v1/flows/nodes, then POST /v1/flows --+
 * ```
 */
export class FleetFlows {
  readonly #options: Options;
  readonly #runs = new FairPool<AbortController>(MAX_QUERIES);
  readonly #shared = new Map<string, Promise<FlowRecord>>();

  constructor(options: Options) {
    this.#options = options;
  }

  /** Implements `FlowAccess.query`. Equal concurrent queries share one result. */
  query(query: FlowQuery, { caller, timeoutMs = TIMEOUT_MS, signal }: FlowQueryOptions): Promise<FlowRecord> {
    const key = JSON.stringify([query, timeoutMs]);
    const result =
      this.#shared.get(key) ??
      this.#run({ query, caller, timeoutMs }, (run) => this.#readAll(run)).finally(() => this.#shared.delete(key));
    this.#shared.set(key, result);
    return signal === undefined ? result : abortable(result, signal);
  }

  /** Reads some of this replica's agents for another replica. */
  queryAgents(request: PeerFlowQuery): Promise<FlowRecord> {
    return this.#run(request, ({ query, merger, signal }) =>
      this.#options.agents.read(request.nodes, query, merger, signal),
    );
  }

  async #run({ query, caller, timeoutMs }: Omit<PeerFlowQuery, "nodes">, read: (run: Run) => Promise<void>) {
    const { clock } = this.#options;
    const abort = new AbortController();
    const evicted = this.#runs.offer(tenantOf(caller), abort);
    if (evicted === abort) throw httpError(429, "Too many flow queries are in progress; try again");
    evicted?.abort(new Error("too many flow queries are in progress"));
    setMaxListeners(0, abort.signal);
    const cancel = clock.after(timeoutMs, () => abort.abort(new Error("the query timed out")));
    try {
      const merger = new FlowMerger(query, clock.nowMs());
      const deadlineMs = clock.monotonicMs() + timeoutMs;
      await read({ query, caller, merger, signal: abort.signal, deadlineMs, assigned: new Set() });
      return merger.finish();
    } finally {
      cancel();
      this.#runs.delete(abort);
    }
  }

  async #readAll(run: Run): Promise<void> {
    const { agents, nodes } = this.#options;
    const { query, merger, signal } = run;
    const own = assign(run, agents.nodes());
    await Promise.all([
      agents.read(own, query, merger, signal),
      query.node && own.length > 0 ? undefined : this.#readReplicas(run),
    ]);
    const expected = query.node ? [query.node] : nodes();
    if (expected === undefined) merger.addGap({ kind: "no-answer", message: "Typha has not listed the nodes yet" });
    for (const node of assign(run, expected ?? []))
      merger.addGap({ kind: "no-answer", node, message: "The node's agent is not connected to a Typha that answered" });
  }

  async #readReplicas(run: Run): Promise<void> {
    const fail = (operation: string, error: unknown): undefined => {
      run.merger.addGap({ kind: "no-answer", message: `Cannot ${operation}: ${messageOf(error)}` });
    };
    const { replicas, discoveryError } = await abortable(this.#options.fleet.otherReplicas(), run.signal).catch(
      (error: unknown) => ({ replicas: [], discoveryError: messageOf(error) }),
    );
    if (discoveryError !== undefined) fail("list Typha's replicas", discoveryError);
    const reads = replicas.map((replica) =>
      this.#readReplica(replica, run).catch((error: unknown) =>
        fail(`read Typha ${replica.name ?? replica.id}`, error),
      ),
    );
    await Promise.all(reads);
  }

  async #readReplica(replica: TyphaReplica, run: Run): Promise<void> {
    const { clock, tls, nextTurn } = this.#options;
    const { query, caller, merger, signal, deadlineMs } = run;
    const listings = replica.addresses.map((address) => this.#listNodes(address, signal));
    const { address, nodes: connected } = await Promise.any(listings).catch(({ errors }: AggregateError) => {
      throw errors[0];
    });
    const nodes = assign(run, connected);
    if (nodes.length === 0) return;
    const timeoutMs = Math.max(0, Math.floor((deadlineMs - clock.monotonicMs()) * REPLICA_TIME_SHARE));
    const body: PeerFlowQuery = { query, caller, nodes, timeoutMs };
    const response = await requestReplica({ address, path: ROUTES.peerFlows.url, name: "flows", tls, signal }, body);
    await readRecord(response.setEncoding("utf8"), merger, () => abortable(nextTurn(), signal));
  }

  async #listNodes(address: string, signal: AbortSignal) {
    const { clock, tls } = this.#options;
    const { url: path, schema } = ROUTES.peerFlowNodes;
    const request = {
      address,
      path,
      tls,
      name: "node list",
      schema: schema.response[200],
      maxBytes: MAX_NODE_LIST_BYTES,
    };
    const nodes = await withTimeout(clock, CONNECT_TIMEOUT_MS, (timeout) =>
      fetchReplica({ ...request, signal: AbortSignal.any([signal, timeout]) }),
    );
    return { address, nodes };
  }
}

/** Marks and returns the nodes that the query selects and that no replica reads yet. */
function assign({ query, assigned }: Run, nodes: readonly string[]): string[] {
  const added = nodes.filter((node) => !assigned.has(node) && (!query.node || node === query.node));
  for (const node of added) assigned.add(node);
  return added;
}
