import { getOrInsert, putRecent } from "@bulrush/base";
import { matchesDomain } from "@bulrush/model";
import type { ConntrackFlow } from "@bulrush/netlink";
import { HEADER_BYTES, parseAnswer, parseQuestion } from "../domain-names/dns-message.ts";
import { parseSegment } from "../domain-names/segment.ts";
import type { Pod } from "./local-pods.ts";

/** Limits for one pod. At a limit, the entry that was used least recently is forgotten. */
const MAX_ADDRESSES = 256;
/** Lookups remembered for one address of a pod's DNS answers. Beyond this number, the oldest is evicted. */
const MAX_NAMES_PER_ADDRESS = 8;
/** DNS Service addresses remembered per pod. Beyond this number, the least recently used is evicted. */
const MAX_RESOLVERS = 8;
/** Clients try the addresses of a reply in order, so later ones would only displace other names. */
const MAX_ADDRESSES_PER_REPLY = 32;
/** A connection follows its lookup within this time, including the delay until the connection is reported. */
const CONNECT_WITHIN_MS = 3000;
/** Policies are drafted from these names, so a pod must not be able to ask for a wildcard. */
const HOST_NAME = /^[\w.-]+$/;

interface Lookup {
  /** The name that the pod asked for, followed by its CNAME chain. */
  readonly names: readonly string[];
  readonly resolver: string;
  /** Cleared once a connection has been attributed to this lookup. */
  atMs: number;
}

interface PodLookups {
  /** By resolved address. */
  readonly lookups: Map<string, Lookup[]>;
  /** The addresses of the pod's resolvers that are Services. */
  readonly services: Map<string, true>;
}

/** Remembers for which names each pod has resolved an address. The names label flows, and open nothing. */
export class ObservedNames {
  readonly #pods = new WeakMap<Pod, PodLookups>();
  readonly #isTrusted: (resolver: string, isService: boolean) => boolean;

  constructor(isTrusted: (resolver: string, isService: boolean) => boolean) {
    this.#isTrusted = isTrusted;
  }

  /** Notes a pod's connection, which shows whether its resolver is a Service. */
  onConnection(pod: Pod, { original, reply }: ConntrackFlow): void {
    if (original.destinationPort === 53 && original.destination !== reply.source)
      putRecent(this.#of(pod).services, original.destination, true, MAX_RESOLVERS);
  }

  /** Reads an IP packet from port 53 to a pod. Ignores it unless it holds one whole reply with addresses. */
  onReply(pod: Pod, packet: Uint8Array, atMs: number): void {
    const segment = parseSegment(packet);
    if (segment === undefined || segment.payload.length < HEADER_BYTES) return;
    const { payload, source: resolver, tcp } = segment;
    const message = tcp ? payload.subarray(2) : payload;
    const answerCount = message.readUInt16BE(6);
    if (answerCount === 0 || (tcp && payload.readUInt16BE(0) !== message.length)) return;
    const question = parseQuestion(message, "reply");
    const answer = question && HOST_NAME.test(question.name) && parseAnswer(message, question);
    if (!answer) return;
    const { lookups } = this.#of(pod);
    const { addresses, names } = answer;
    for (const { address } of addresses.slice(0, MAX_ADDRESSES_PER_REPLY)) {
      const others = lookups.get(address)?.filter((lookup) => lookup.names[0] !== names[0]) ?? [];
      putRecent(lookups, address, [...others, { names, resolver, atMs }].slice(-MAX_NAMES_PER_ADDRESS), MAX_ADDRESSES);
    }
  }

  /** Returns whether a pod has resolved an address for any of the patterns. */
  matches(pod: Pod, address: string, patterns: readonly string[]): boolean {
    return this.#trusted(pod, address).some(({ names }) => names.some((name) => matchesDomain(patterns, name)));
  }

  /**
   * Returns the lookups behind `count` new connections. Many names can share an address, so each recent lookup accounts
   * for one connection, in order. Without one, the pod is taken to have cached its latest lookup.
   */
  take(pod: Pod, address: string, count: number, nowMs: number): Lookup[] {
    const lookups = this.#trusted(pod, address);
    const recent = lookups.filter(({ atMs }) => nowMs - atMs < CONNECT_WITHIN_MS).slice(0, count);
    for (const lookup of recent) lookup.atMs = -Infinity;
    return recent.length > 0 ? recent : lookups.slice(-1);
  }

  #trusted(pod: Pod, address: string): Lookup[] {
    const known = this.#pods.get(pod);
    const lookups = known?.lookups.get(address);
    if (known === undefined || lookups === undefined) return [];
    putRecent(known.lookups, address, lookups, MAX_ADDRESSES);
    return lookups.filter(({ resolver }) => this.#isTrusted(resolver, known.services.has(resolver)));
  }

  #of(pod: Pod): PodLookups {
    return getOrInsert(this.#pods, pod, () => ({ lookups: new Map(), services: new Map() }));
  }
}
