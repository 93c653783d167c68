import { type CancelTimer, type Clock, messageOf, pushAll, putRecent, truncate, withTimeout } from "@bulrush/base";
import {
  type AgedLookup,
  FLOW_LIMITS,
  type FlowPage,
  type FlowRequest,
  type NameReply,
  type NameRequest,
} from "@bulrush/proto";
import { type FlowName, type FlowQuery, type FlowRecord, type NameLookup, recordLines } from "@bulrush/proto/flows";
import type { SyncClientOptions } from "./options.ts";

/** How long the client waits for a reply, or for the server to ask for an answer's next page. */
const TIMEOUT_MS = 5000;
/** Upper bound on the encoded size of a lookup without its pod. */
const LOOKUP_BYTES = 100;

interface Answer {
  readonly lines: Iterator<string, undefined>;
  /** The part of the last line that did not fit on its page. */
  readonly rest: string;
}

/** Looks up names and answers flow queries on one connection. Every message is small, so none delays an ack. */
export class FlowChannel {
  readonly #clock: Clock;
  readonly #queryFlows: SyncClientOptions["queryFlows"];
  readonly #send: (message: NameRequest | FlowPage) => void;
  readonly #replies = new Map<number, (names: readonly string[]) => void>();
  readonly #answers = new Map<string, Answer>();
  #cancelExpiry: CancelTimer | undefined;
  #nextId = 0;
  #isClosed = false;

  constructor(
    { clock, queryFlows }: Pick<SyncClientOptions, "clock" | "queryFlows">,
    send: (message: NameRequest | FlowPage) => void,
  ) {
    this.#clock = clock;
    this.#queryFlows = queryFlows;
    this.#send = send;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelExpiry?.();
    this.#answers.clear();
    for (const resolve of this.#replies.values()) resolve([]);
  }

  onMessage(message: NameReply | FlowRequest): void {
    if (message.type === "name-reply") this.#replies.get(message.id)?.(message.names);
    else void this.#sendPage(message);
  }

  /** Returns the results of as many of the first lookups as the server answers. Never rejects. */
  async lookUpNames(lookups: readonly NameLookup[]): Promise<(FlowName | undefined)[]> {
    const names: (FlowName | undefined)[] = [];
    while (names.length < lookups.length && !this.#isClosed) {
      const next = await this.#request(lookups.slice(names.length, names.length + FLOW_LIMITS.lookups));
      if (next.length === 0) break;
      pushAll(names, next);
    }
    return names;
  }

  async #request(lookups: readonly NameLookup[]): Promise<(FlowName | undefined)[]> {
    const id = this.#nextId++;
    const ageOf = (atMs: number): number => Math.max(0, this.#clock.nowMs() - atMs);
    let bytes = 0;
    const aged = lookups
      .filter(({ pod = "" }) => (bytes += LOOKUP_BYTES + Buffer.byteLength(pod)) <= FLOW_LIMITS.page)
      .map(({ fromMs, toMs, ...rest }): AgedLookup => ({ ...rest, fromAgeMs: ageOf(fromMs), toAgeMs: ageOf(toMs) }));
    const reply = new Promise<readonly string[]>((resolve) => void this.#replies.set(id, resolve));
    try {
      this.#send({ type: "name-request", id, lookups: aged });
      const names = await withTimeout(this.#clock, TIMEOUT_MS, () => reply);
      return names.slice(0, aged.length).map((name) => (name === "" ? undefined : (JSON.parse(name) as FlowName)));
    } catch {
      return [];
    } finally {
      this.#replies.delete(id);
    }
  }

  async #sendPage({ id, query }: FlowRequest): Promise<void> {
    const answer = query === undefined ? this.#answers.get(String(id)) : await this.#open(query);
    if (this.#isClosed) return;
    let text = answer?.rest ?? "";
    while (text.length <= FLOW_LIMITS.page) {
      const line = answer?.lines.next().value;
      if (line === undefined) break;
      text += line;
    }
    const rest = text.slice(FLOW_LIMITS.page);
    if (answer === undefined || rest === "") this.#answers.delete(String(id));
    else putRecent(this.#answers, String(id), { ...answer, rest }, FLOW_LIMITS.queries);
    if (rest !== "") {
      this.#cancelExpiry?.();
      this.#cancelExpiry = this.#clock.after(TIMEOUT_MS, () => this.#answers.clear());
    }
    this.#send({ type: "flow-page", id, text: text.slice(0, FLOW_LIMITS.page), isLast: rest === "" });
  }

  async #open(query: string): Promise<Answer> {
    // The margin is for the gaps.
    return { lines: recordLines(await this.#read(query), 0.9 * FLOW_LIMITS.answer), rest: "" };
  }

  async #read(query: string): Promise<FlowRecord> {
    try {
      if (this.#queryFlows === undefined) throw new Error("The agent does not record flows");
      return await this.#queryFlows(JSON.parse(query) as FlowQuery);
    } catch (error) {
      const toMs = Math.floor(this.#clock.nowMs());
      const gap = { kind: "no-answer", node: "", fromMs: 0, toMs, message: truncate(messageOf(error), 300) } as const;
      return { fromMs: toMs, toMs, nodes: 0, flows: [], gaps: [gap] };
    }
  }
}
