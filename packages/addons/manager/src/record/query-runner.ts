/** Runs queries in worker threads, and adds what only the cluster's present state can tell. */
import { setImmediate as yieldToEventLoop } from "node:timers/promises";
import { deserialize } from "node:v8";
import { pushAll } from "@bulrush/base";
import { serviceOfSlice, type EndpointSliceResource, type Update } from "@bulrush/model";
import type { FlowDenial, FlowQuery, FlowRecord, RecordedFlow } from "@bulrush/proto/flows";
import { FairWorkers } from "@bulrush/server-runtime";
import { readStateFor } from "../advice/read-state.ts";
import type { Ref, StoredIndex } from "../advice/stored-index.ts";
import type { Context } from "../context.ts";
import { withPolicyVerdict } from "./denials/episode.ts";
import type { PagedResult, QueryTask } from "./query-worker.ts";
import type { FlowSelection } from "./read/select-flows.ts";
import type { DatabaseLocation } from "./storage/database.ts";
import { scriptOf } from "./threads.ts";

/** Time for each worker task of a query. A slower read fails the query, and a slower replay is left out. */
const TIMEOUT_MS = { read: 30_000, replay: 5000 } as const;
const HEAP_MIB = 384;

export interface QueryOptions extends Omit<FlowSelection, "query"> {
  /** Callers take turns. */
  readonly caller?: string;
  readonly signal: AbortSignal;
}

interface QueryRunnerOptions extends Pick<Context, "clock" | "logger"> {
  readonly location: DatabaseLocation;
  readonly index: StoredIndex;
}

export class QueryRunner {
  readonly #options: QueryRunnerOptions;
  readonly #workers: FairWorkers;

  constructor(options: QueryRunnerOptions) {
    const { clock, logger } = options;
    this.#options = options;
    this.#workers = new FairWorkers({ script: scriptOf("query-worker"), heapMiB: HEAP_MIB, clock, logger });
  }

  /** Rejects with HTTP status 429 if the caller has too many queries, or with the database's error. */
  async run(query: FlowQuery, { caller = "", signal, ...filters }: QueryOptions): Promise<FlowRecord> {
    const { clock, location } = this.#options;
    const turn = { owner: caller, signal };
    const input = (): [QueryTask] => [{ location, request: { query, ...filters, nowMs: clock.nowMs() } }];
    const { head, pages, replays } = await this.#workers.run<PagedResult>({
      ...turn,
      timeoutMs: TIMEOUT_MS.read,
      input,
    });
    const markApiServer = apiServerMarker(this.#read([["slice", "default"]]));
    const flows: RecordedFlow[] = [];
    for (const page of pages) {
      pushAll(flows, (deserialize(page) as RecordedFlow[]).map(markApiServer));
      await yieldToEventLoop(undefined, { signal });
    }
    const verdicts = await this.#replay([...replays.values()], turn);
    const replayedIndexes = [...replays.keys()];
    for (const [position, flowIndex] of replayedIndexes.entries()) {
      const flow = flows[flowIndex];
      if (!flow?.denial) continue;
      const denial = withPolicyVerdict(flow.denial, verdicts[position] ?? "unknown", clock.nowMs());
      flows[flowIndex] = { ...flow, denial };
    }
    return { ...head, flows };
  }

  stop(): Promise<void> {
    return this.#workers.stop();
  }

  /** Returns today's verdict for each flow, or none if that fails. An incident still needs the rest of the answer. */
  async #replay(
    flows: readonly RecordedFlow[],
    turn: { owner: string; signal: AbortSignal },
  ): Promise<FlowDenial["policyVerdict"][]> {
    const { clock, index, logger } = this.#options;
    if (flows.length === 0 || !index.isLoaded) return [];
    const input = async (): Promise<[QueryTask]> => {
      const updates = await readStateFor(flows, (refs) => Promise.resolve(this.#read(refs)), clock.nowMs());
      return [{ updates, flows }];
    };
    try {
      return await this.#workers.run({ ...turn, timeoutMs: TIMEOUT_MS.replay, input });
    } catch (error) {
      logger.debug("Failed to replay denied flows", { error });
      return [];
    }
  }

  #read(refs: Iterable<Ref>): Update[] {
    return [...this.#options.index.read(refs)].filter((update) => update !== undefined);
  }
}

/** Returns a function that marks the ends that are endpoints of the Service default/kubernetes. */
function apiServerMarker(sliceUpdates: readonly Update[]): (flow: RecordedFlow) => RecordedFlow {
  const slices = sliceUpdates
    .map(({ value }) => value as EndpointSliceResource)
    .filter((slice) => serviceOfSlice(slice) === "default/kubernetes");
  const endpoints = slices.flatMap((slice) => slice.endpoints ?? []);
  const addresses = new Set(endpoints.flatMap((endpoint) => endpoint.addresses));
  const ports = new Set(slices.flatMap((slice) => slice.ports ?? []).map(({ port }) => port));
  return (flow) => {
    const { source, destination } = flow;
    if (addresses.has(destination.address) && ports.has(flow.port))
      return { ...flow, destination: { ...destination, isApiServer: true } };
    // A node has other clients than the API server.
    if (source.kind === "external" && addresses.has(source.name))
      return { ...flow, source: { ...source, isApiServer: true } };
    return flow;
  };
}
