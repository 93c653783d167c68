import { abortable, type Clock, messageOf, putRecent, sleep, Throttle, withTimeout } from "@bulrush/base";
import { FLOW_LIMITS, isToolClient, type NameRequest, SHADOW_AGENT_INFO } from "@bulrush/proto";
import { DEFAULT_FLOW_LIMIT, type FlowQuery } from "@bulrush/proto/flows";
import type { ClientSession } from "../server/client-session.ts";
import type { FlowNames, Reporter } from "./flow-names.ts";
import { readRecord, type RecordSink } from "./read-record.ts";
import type { NextTurn } from "./turns.ts";

/** The number of agents that one query reads at a time. */
const CONCURRENCY = 64;
const PAGE_TIMEOUT_MS = 4000;
/** About as many flows as a replica can merge before a query's deadline. Its agents share them. */
const FLOWS_PER_QUERY = 100_000;
const MAX_HISTORY_MS = 31 * 86_400_000;
const LOOKUP_BURST = 20;
const THROTTLED_NODES = 8192;

interface Options {
  readonly clock: Clock;
  readonly names: FlowNames;
  readonly sessions: () => readonly ClientSession[];
  readonly nextTurn: NextTurn;
}

/** Answers the name requests of this replica's agents, and reads their flow records. It trusts no agent. */
export class AgentFlows {
  readonly #options: Options;
  readonly #throttles = new Map<string, Throttle>();
  /** The sessions whose name request is waiting. */
  readonly #waiting = new WeakSet<ClientSession>();
  #nextId = 0;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Replies after the delay that limits the node's rate. A second request in the meantime gets an empty reply. */
  async onNameRequest(session: ClientSession, { id, lookups }: NameRequest): Promise<void> {
    if (this.#waiting.has(session)) return session.send({ type: "name-reply", id, names: [] });
    const { clock, names, nextTurn } = this.#options;
    const reporter = reporterOf(session);
    const [receivedMs, nowMs] = [clock.nowMs(), clock.monotonicMs()];
    const throttle =
      this.#throttles.get(reporter.node) ??
      new Throttle(nowMs, LOOKUP_BURST, FLOW_LIMITS.lookupIntervalMs, LOOKUP_BURST);
    putRecent(this.#throttles, reporter.node, throttle, THROTTLED_NODES);
    this.#waiting.add(session);
    const hasPermit = throttle.take(nowMs) === 0;
    if (!hasPermit) await sleep(clock, FLOW_LIMITS.lookupIntervalMs);
    // The node's other connections may have taken the permit in the meantime.
    const isAllowed = hasPermit || throttle.take(clock.monotonicMs()) === 0;
    if (isAllowed) await nextTurn();
    this.#waiting.delete(session);
    session.send({ type: "name-reply", id, names: isAllowed ? names.lookUp(lookups, reporter, receivedMs) : [] });
  }

  /** Returns the nodes whose agents are connected. */
  nodes(): string[] {
    return [...this.#agents().keys()];
  }

  /** Adds the records of `nodes` to `sink`. Never rejects: a node whose answer is not complete is a gap. */
  async read(nodes: readonly string[], query: FlowQuery, sink: RecordSink, signal: AbortSignal): Promise<void> {
    const agents = this.#agents();
    const limit = Math.min(query.limit ?? DEFAULT_FLOW_LIMIT, Math.ceil(FLOWS_PER_QUERY / nodes.length));
    const text = JSON.stringify({ ...query, limit });
    const queue = nodes.values();
    const work = async (): Promise<void> => {
      for (const node of queue)
        await this.#readAgent(agents.get(node), text, sink, signal).catch((error: unknown) =>
          sink.addGap({ kind: "no-answer", node, message: `Cannot read the node's record: ${messageOf(error)}` }),
        );
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, work));
  }

  /** Returns one session per node: the newest, and if possible that of an enforcing agent. */
  #agents(): Map<string, ClientSession> {
    const enforces = ({ hello }: ClientSession): number => Number(hello?.info !== SHADOW_AGENT_INFO);
    const sessions = this.#options
      .sessions()
      .filter(({ state, hello }) => state === "streaming" && hello?.syncer === "felix" && !isToolClient(hello))
      .sort((a, b) => enforces(a) - enforces(b));
    return new Map(sessions.map((session) => [reporterOf(session).node, session]));
  }

  async #readAgent(session: ClientSession | undefined, query: string, sink: RecordSink, signal: AbortSignal) {
    const { clock, names, nextTurn } = this.#options;
    if (session === undefined) throw new Error("the agent has disconnected");
    const reporter = reporterOf(session);
    const earliestMs = Math.floor(clock.nowMs()) - MAX_HISTORY_MS;
    const checked: RecordSink = {
      addFlow: (flow, bytes) => sink.addFlow(names.check(flow, reporter, clock.nowMs()), bytes),
      addGap: (gap) => sink.addGap({ ...gap, node: reporter.node }),
      addEnd: ({ fromMs, nodes }) => sink.addEnd({ fromMs: Math.max(fromMs, earliestMs), nodes: Math.min(nodes, 1) }),
    };
    await readRecord(this.#pages(session, query, signal), checked, () => abortable(nextTurn(), signal));
  }

  async *#pages(session: ClientSession, query: string, signal: AbortSignal): AsyncGenerator<string> {
    const id = this.#nextId++;
    for (let bytes = 0; bytes < FLOW_LIMITS.answer; bytes += FLOW_LIMITS.page) {
      const request = { type: "flow-request", id, ...(bytes === 0 && { query }) } as const;
      const { text, isLast } = await withTimeout(this.#options.clock, PAGE_TIMEOUT_MS, (timeout) =>
        session.requestPage(request, AbortSignal.any([signal, timeout])),
      );
      yield text;
      if (isLast) return;
    }
    throw new Error("the answer is too large");
  }
}

function reporterOf({ transport, hello }: ClientSession): Reporter {
  return { node: transport.node ?? hello?.hostname ?? "", isAuthenticated: transport.node !== undefined };
}
