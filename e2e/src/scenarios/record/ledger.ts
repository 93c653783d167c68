/** The scenario's own account of the connections that it made and the pods that it ran. */
import assert from "node:assert/strict";
import type { FlowPeer, FlowRecord, RecordedFlow } from "@bulrush/proto/flows";

/** Connections to this port only find out whether a pod's network works. Their number is not known. */
export const WARM_UP_PORT = 7000;

export interface LedgerPod {
  readonly workload: string;
  /** When the pod got its address, and when it lost it, in Unix milliseconds. */
  readonly startMs: number;
  endMs?: number;
  /** If no manager saw the pod end, when one was there again. */
  foundMissingMs?: number;
  /** True if a manager may lack the evidence of who had the pod's address. */
  mayBeUnknown?: boolean;
}

interface Entry {
  readonly from: LedgerPod;
  readonly to: LedgerPod;
  readonly port: number;
  readonly count: number;
}

/** Each port belongs to one pair of workloads, so it identifies both true ends of a flow without any address. */
export class Ledger {
  readonly pods: LedgerPod[] = [];
  readonly #namespace: string;
  readonly #entries: Entry[] = [];

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  get connections(): number {
    return this.#entries.reduce((sum, { count }) => sum + count, 0);
  }

  add(entry: Entry): void {
    this.#entries.push(entry);
  }

  /**
   * Asserts that both ends of every connection have counted it once, under the right names and in one row per rule.
   * Only a far end that `mayBeUnknown` may be unknown. Returns the number of such ends.
   *
   * @param only Limits the check to these ports.
   */
  expectRecorded({ flows, gaps }: FlowRecord, only?: readonly number[]): number {
    const expected = Map.groupBy(this.#entries, ({ port }) => port);
    const recorded = flows.filter(({ port, protocol }) => protocol === "tcp" && port !== WARM_UP_PORT);
    const errors = recorded.filter(({ port = 0 }) => !expected.has(port)).map((flow) => `invented: ${describe(flow)}`);
    let unknown = 0;
    for (const [port, entries] of expected) {
      if (only?.includes(port) === false) continue;
      for (const direction of ["egress", "ingress"] as const) {
        const rows = recorded.filter((flow) => flow.port === port && flow.direction === direction);
        const problem = this.#compare(direction, entries, rows);
        if (problem !== undefined)
          errors.push(`${direction} ${port}: ${problem}; got ${rows.map(describe).join("; ")}`);
        unknown += sum(rows.filter((flow) => farEnd(flow).kind === "unknown"));
      }
    }
    const details = [...errors, ...gaps.map(({ node, message }) => `gap on ${node}: ${message}`)];
    assert.ok(errors.length === 0, `The record of ${this.#namespace} is wrong:\n${details.join("\n")}`);
    return unknown;
  }

  /** Returns the sum of the running times of `pods` within a period. */
  runningMs(fromMs: number, toMs: number, pods: readonly LedgerPod[] = this.pods): number {
    const within = ({ startMs, endMs = toMs }: LedgerPod): number => Math.min(endMs, toMs) - Math.max(startMs, fromMs);
    return pods.reduce((total, pod) => total + Math.max(0, within(pod)), 0);
  }

  #compare(direction: RecordedFlow["direction"], entries: Entry[], rows: RecordedFlow[]): string | undefined {
    const [{ from, to } = assert.fail()] = entries;
    const [source, destination] = [from, to].map(({ workload }) => `${this.#namespace}/${workload}`);
    const named = rows.filter((flow) => nameOf(flow.source) === source && nameOf(flow.destination) === destination);
    const [own, ownEnd] = direction === "egress" ? [source, "source" as const] : [destination, "destination" as const];
    const unknown = rows.filter((flow) => farEnd(flow).kind === "unknown" && nameOf(flow[ownEnd]) === own);
    const doubtful = entries.filter((entry) => (direction === "egress" ? entry.to : entry.from).mayBeUnknown);
    if (named.length + unknown.length < rows.length) return `expected only ${source} -> ${destination}`;
    if (sum(rows) !== sum(entries)) return `expected ${sum(entries)} connections`;
    if (rows.some(({ count, answered }) => count !== answered)) return "expected an answer to every connection";
    if (sum(unknown) > sum(doubtful)) return `expected at most ${sum(doubtful)} with an unknown peer`;
    const rules = new Set(named.map(({ decision }) => decision.by));
    return named.length > rules.size ? "expected one row for each deciding rule" : undefined;
  }
}

const sum = (items: readonly { readonly count: number }[]): number => items.reduce((all, { count }) => all + count, 0);

const farEnd = (flow: RecordedFlow): FlowPeer => (flow.direction === "egress" ? flow.destination : flow.source);

function nameOf({ kind, namespace, name }: FlowPeer): string {
  return kind === "workload" ? `${namespace}/${name}` : `${kind} ${name}`;
}

function describe({ source, destination, port, count, answered, decision, isOpen }: RecordedFlow): string {
  const details = `${isOpen ? "open, " : ""}${decision.by || "rule unknown"}`;
  return `${nameOf(source)} -> ${nameOf(destination)}:${port}, ${count} counted, ${answered} answered (${details})`;
}
