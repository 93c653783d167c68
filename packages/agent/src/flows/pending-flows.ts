import { setImmediate } from "node:timers/promises";
import type { ObservedFlow } from "@bulrush/dataplane";
import type { FlowName, FlowPeer, NameLookup, RecordedFlow } from "@bulrush/proto/flows";
import { keyOf } from "./name-cache.ts";
import type { NameResolver } from "./name-resolver.ts";
import { type Account, inFairOrder, Quota } from "./quota.ts";
import { MINUTE_MS, type Totals, totalsOf, UNANSWERED } from "./totals.ts";

/** The number of waiting flows. See {@link Quota}. */
const CAPACITY = 16_000;
/** No address has a final name sooner after a flow. */
const SETTLE_MS = 2000;
/** After this time, the missing names are unknown. Typha remembers a deleted pod for longer. */
const MAX_WAIT_MS = 10 * MINUTE_MS;
/** The number of flows that are named in one turn of the event loop. */
const SLICE = 200;

const ENDS = ["source", "destination"] as const;
const PARTS = ["source", "destination", "service", "resolver"] as const;
type Part = (typeof PARTS)[number];

/** A flow and what is known of its names. Survives JSON encoding. */
export interface UnnamedFlow {
  readonly flow: ObservedFlow;
  /** The final answers so far. */
  readonly names?: Partial<Record<Part, FlowName | undefined>>;
  /** The local ends as a previous process knew them. */
  readonly own?: Partial<Record<Part, FlowPeer | undefined>>;
}

interface Entry extends Account {
  readonly key: string;
  /** The flow that is being named. Its period is fixed, or a steady flow would never settle. */
  head: UnnamedFlow;
  /** The sum of the like flows since. */
  tail: ObservedFlow | undefined;
  retryAtMs: number;
}

/** Holds observed flows, summed and bounded, until their addresses have names. */
export class PendingFlows {
  readonly #node: string;
  readonly #resolver: NameResolver;
  readonly #entries = new Map<string, Entry>();
  #quota = new Quota(CAPACITY);

  constructor(node: string, resolver: NameResolver) {
    this.#node = node;
    this.#resolver = resolver;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Returns false if there is no room for the flow. */
  add(unnamed: UnnamedFlow): boolean {
    const { flow } = unnamed;
    const key = JSON.stringify({ ...flow, count: 0, answered: 0, firstMs: 0, lastMs: 0 });
    const entry = this.#entries.get(key);
    if (entry !== undefined) {
      entry.tail = sum(entry.tail, flow);
      return true;
    }
    // A remote end has no name yet. Those that Typha has named repeatedly are kept apart from a flood of new ones.
    const { cache } = this.#resolver;
    const isKnown =
      flow.direction === "ingress" ? cache.has(flow.source) : flow.service !== undefined || cache.has(flow.destination);
    const remote = isKnown || flow.peerWorkload !== undefined ? "(known)" : "(new)";
    const origin = namespaceOf(podAt(flow, "source")) || remote;
    const account = {
      origin,
      namespace: namespaceOf(flow.workload),
      category: flow.answered > 0 ? remote : UNANSWERED,
    };
    if (!this.#quota.admit(account, 1)) return false;
    this.#entries.set(key, { ...account, key, head: unnamed, tail: undefined, retryAtMs: 0 });
    return true;
  }

  /** Looks up the missing names, and passes on the flows that are complete or overdue. Calls must not overlap. */
  async resolve(nowMs: number, onNamed: (totals: Totals) => void): Promise<void> {
    const ageOf = ({ head }: Entry): number => Math.abs(nowMs - head.flow.lastMs);
    const due = inFairOrder(
      this.#entries.values().filter((each) => ageOf(each) >= SETTLE_MS && each.retryAtMs <= nowMs),
    );
    for (let start = 0; start < due.length; start += SLICE) {
      const entries = due.slice(start, start + SLICE);
      await this.#lookUp(entries.filter((entry) => ageOf(entry) < MAX_WAIT_MS && this.#settleLocalPods(entry)));
      for (const entry of entries) {
        if (this.#entries.get(entry.key) !== entry) continue;
        if (missingParts(entry.head).length > 0 && ageOf(entry) < MAX_WAIT_MS)
          entry.retryAtMs = nowMs + Math.min(ageOf(entry) / 4, 4000);
        else onNamed(this.nameNow(this.#shift(entry)));
      }
      await setImmediate();
    }
  }

  list(): UnnamedFlow[] {
    return inFairOrder(this.#entries.values()).flatMap(({ head, tail }) => (tail ? [head, { flow: tail }] : head));
  }

  /** Removes all flows, and returns them with what the agent knows of their local ends. */
  take(): UnnamedFlow[] {
    const all = this.list().map((each) => ({
      ...each,
      own: { source: this.#ownPeer(each, "source"), destination: this.#ownPeer(each, "destination") },
    }));
    this.#entries.clear();
    this.#quota = new Quota(CAPACITY);
    return all;
  }

  /** Names a flow without waiting. A remote address that has no answer is unknown. */
  nameNow(unnamed: UnnamedFlow): Totals {
    const { workload: _, peerWorkload: __, primary: ___, isOngoing, ...observed } = unnamed.flow;
    const { service, resolver, domain, domainReason, ...rest } = observed;
    const destination = this.#peer(unnamed, "destination");
    const name = unnamed.names?.service?.service;
    const hasDomain = destination.kind === "external" || destination.kind === "unknown" || domainReason !== undefined;
    const isTrusted = resolver === undefined || this.#resolver.isTrusted(unnamed.names?.resolver?.service);
    const flow: RecordedFlow = {
      ...rest,
      source: this.#peer(unnamed, "source"),
      destination,
      ...(service && { service: name === undefined ? service : { ...service, name } }),
      ...(hasDomain && isTrusted && domain !== undefined && { domain }),
      ...(domainReason !== undefined && { domainReason }),
      firstMs: Math.floor(rest.firstMs),
      lastMs: Math.floor(rest.lastMs),
      node: this.#node,
    };
    return totalsOf(flow, isOngoing);
  }

  /**
   * In shadow mode, the dataplane learns late that an address has a new pod. If that may have happened, the flow loses
   * its pods and their verdict, and is named by address. Returns false until it is known.
   */
  #settleLocalPods(entry: Entry): boolean {
    const { flow, names } = entry.head;
    if (this.#resolver.settings?.ShadowMode !== true || names !== undefined) return true;
    const rivals = new Set(ENDS.map((end) => this.#resolver.hasRival(lookupOf(flow, end))));
    if (!rivals.has(true)) return !rivals.has(undefined);
    const { workload: _workload, peerWorkload: _peerWorkload, staged: _staged, ...byAddress } = flow;
    entry.head = { flow: byAddress };
    return true;
  }

  async #lookUp(entries: readonly Entry[]): Promise<void> {
    const questions = entries.flatMap((entry) =>
      missingParts(entry.head).map((part) => ({ entry, part, lookup: lookupOf(entry.head.flow, part) })),
    );
    // Flows of the same seconds share a lookup. A longer period could span a change of owner.
    const groups = Map.groupBy(questions, ({ lookup }) =>
      [keyOf(lookup), Math.floor(lookup.fromMs / 1000), Math.floor(lookup.toMs / 1000)].join(),
    );
    const shared = new Map(groups.values().map((group) => [group.map(({ lookup }) => lookup).reduce(widen), group]));
    for (const [lookup, name] of await this.#resolver.lookUp([...shared.keys()]))
      for (const { entry, part } of shared.get(lookup) ?? [])
        entry.head = { ...entry.head, names: { ...entry.head.names, [part]: name } };
  }

  #shift(entry: Entry): UnnamedFlow {
    const { head, tail } = entry;
    if (tail === undefined) {
      this.#entries.delete(entry.key);
      this.#quota.charge(entry, -1);
    } else entry.head = { flow: tail };
    entry.tail = undefined;
    return head;
  }

  #ownPeer({ flow, own }: UnnamedFlow, end: Part): FlowPeer | undefined {
    return own?.[end] ?? this.#resolver.ownPeer(lookupOf(flow, end));
  }

  #peer(unnamed: UnnamedFlow, end: "source" | "destination"): FlowPeer {
    const answer = unnamed.names?.[end]?.peer;
    const peer = answer !== undefined && answer.kind !== "unknown" ? answer : this.#ownPeer(unnamed, end);
    const address = unnamed.flow[end];
    if (peer !== undefined) return unnamed.flow.primary?.[end] === undefined ? peer : { ...peer, address };
    // A static pod may be missing from the datastore.
    const [namespace = "", pod] = podAt(unnamed.flow, end)?.split("/") ?? [];
    if (pod === undefined) return { kind: "unknown", name: address, address };
    return { kind: "workload", name: pod, namespace, address, pod, node: this.#node };
  }
}

/** Returns the namespace of `namespace/pod`, or "" for the host. */
export function namespaceOf(workload: string | undefined): string {
  return workload?.split("/", 1)[0] ?? "";
}

function podAt({ direction, workload, peerWorkload }: ObservedFlow, end: Part): string | undefined {
  return (direction === "egress") === (end === "source") ? workload : peerWorkload;
}

function missingParts({ flow, names }: UnnamedFlow): Part[] {
  return PARTS.filter((part) => flow[part] !== undefined && names?.[part] === undefined);
}

function lookupOf(flow: ObservedFlow, part: Part): NameLookup {
  const { firstMs: fromMs, lastMs: toMs, protocol } = flow;
  if (part === "resolver")
    return { address: flow.resolver ?? "", fromMs, toMs, service: { protocol: "udp", port: 53 } };
  if (part === "service") {
    const { address = "", port = 0 } = flow.service ?? {};
    return { address, fromMs, toMs, service: { protocol, port } };
  }
  const pod = podAt(flow, part);
  return { address: flow.primary?.[part] ?? flow[part], fromMs, toMs, ...(pod !== undefined && { pod }) };
}

function widen(a: NameLookup, b: NameLookup): NameLookup {
  return { ...a, fromMs: Math.min(a.fromMs, b.fromMs), toMs: Math.max(a.toMs, b.toMs) };
}

function sum(a: ObservedFlow | undefined, b: ObservedFlow): ObservedFlow {
  if (a === undefined) return b;
  const add = b.isOngoing ? Math.max : (x: number, y: number) => x + y;
  return {
    ...a,
    count: add(a.count, b.count),
    answered: add(a.answered, b.answered),
    firstMs: Math.min(a.firstMs, b.firstMs),
    lastMs: Math.max(a.lastMs, b.lastMs),
  };
}
