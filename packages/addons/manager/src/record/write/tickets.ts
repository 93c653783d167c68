/**
 * Nearly every uploaded flow repeats an earlier one, and parsing, naming and matching it again would be most of the
 * manager's work. The manager therefore answers a flow with a ticket, and the agent sends only that and the new count.
 *
 * A ticket is a signed note of where the flow was stored, and of what its names depend on. A table of tickets would need
 * no signature, but would take memory for each of a million flows. A stale ticket loses nothing: the agent then sends
 * the whole flow.
 */
import { hash, randomBytes } from "node:crypto";
import { crc32 } from "node:zlib";
import { endsOf, type RepeatedFlow, type UploadedFlow } from "@bulrush/proto/flows";
import type { ClaimEvent, WatchBatch } from "../naming/cluster-watch.ts";
import { addressOfEnd, podNameOf, serviceAddressesOf, SLACK_MS } from "../naming/lease-index.ts";
import { NAMING_WAIT_MS } from "../naming/namer.ts";
import { HOUR_MS } from "../storage/buckets.ts";
import { farSide, isDenial } from "../storage/flow-row.ts";
import type { EndSerials } from "./flow-ends.ts";
import type { StoredPart } from "./store-flows.ts";

/** Each node's tickets last for a time in this range, so that the nodes do not all send whole flows at once. */
const LIFETIME_MS = { least: 3 * HOUR_MS, most: 6 * HOUR_MS } as const;
/** Beyond this number of remembered changes, the oldest are forgotten, and tickets from before them are stale. */
const MAX_CHANGES = 250_000;
/** 132 bits, in base64. */
const SIGNATURE_LENGTH = 22;

/** The decoded fields of a valid ticket. */
export interface Ticket {
  readonly flowId: number;
  readonly serials: EndSerials;
  readonly isOpen: boolean;
  readonly isDenial: boolean;
}

/** A ticket's text is its signature, and then this as JSON. Names are checksums; a collision only makes a ticket stale. */
type Payload = [
  flowId: number,
  sourceSerial: number,
  destinationSerial: number,
  isOpen: boolean,
  isDenial: boolean,
  namedAsOfMs: number,
  farNode: number,
  dependencies: number[],
];

/** Issues and checks the tickets of one manager process. */
export class Tickets {
  #secret = newSecret();
  #watchedFromMs: number | undefined;
  /** When the lease of each address or pod name last changed, oldest first. */
  readonly #changedMs = new Map<number, number>();
  /** `#changedMs` has every change since this time. */
  #completeFromMs = Infinity;
  #nodesWithStartingPods = new Set<number>();
  #nowMs = 0;

  /** Call it for every batch, before that batch's tickets are checked or issued. */
  follow({ events, watchedFromMs, starting }: WatchBatch, nowMs: number): void {
    this.#nowMs = nowMs;
    if (watchedFromMs !== undefined && watchedFromMs !== this.#watchedFromMs) {
      // Changes may have passed unseen.
      this.#secret = newSecret();
      this.#watchedFromMs = watchedFromMs;
      this.#completeFromMs = nowMs;
    }
    for (const event of events)
      for (const subject of subjectsOf(event)) {
        this.#changedMs.delete(crc32(subject));
        this.#changedMs.set(crc32(subject), event.atMs);
      }
    for (const [subject, changedMs] of this.#changedMs) {
      if (this.#changedMs.size <= MAX_CHANGES && changedMs > nowMs - LIFETIME_MS.most) break;
      this.#changedMs.delete(subject);
      this.#completeFromMs = Math.max(this.#completeFromMs, changedMs + SLACK_MS + 1);
    }
    this.#nodesWithStartingPods = new Set(starting.map(({ node }) => crc32(node)));
  }

  /** Returns a ticket for the repeats of a flow, or undefined if it would already be stale. */
  issue(uploaded: UploadedFlow, { part: { flow }, row, serials }: StoredPart): string | undefined {
    const ends = endsOf(uploaded);
    const subjects = [
      ...ends.map(addressOfEnd),
      ...ends.flatMap((end) => podNameOf(end) ?? []),
      ...serviceAddressesOf(uploaded),
    ];
    const dependencies = subjects.map((subject) => crc32(subject));
    if (!this.#areNamesCurrent(flow.node, flow.firstMs, dependencies)) return undefined;
    const farNode = crc32(flow[farSide(flow)].node ?? "");
    const isOpen = flow.isOngoing === true;
    const payload: Payload = [
      row.id,
      serials.source,
      serials.destination,
      isOpen,
      isDenial(row),
      flow.firstMs,
      farNode,
      dependencies,
    ];
    const text = JSON.stringify(payload);
    return this.#sign(flow.node, text) + text;
  }

  /** Returns undefined unless this process issued the ticket to `node`, and the repeat would get the same names. */
  check(node: string, [ticket, , firstMs, lastMs]: RepeatedFlow): Ticket | undefined {
    const text = ticket.slice(SIGNATURE_LENGTH);
    if (!startsWithInConstantTime(ticket, this.#sign(node, text))) return undefined;
    const [flowId, source, destination, isOpen, isDenied, namedAsOfMs, farNode, dependencies] = JSON.parse(
      text,
    ) as Payload;
    if (firstMs < namedAsOfMs || !this.#areNamesCurrent(node, namedAsOfMs, dependencies)) return undefined;
    // A starting pod may already have the far end's address. Only a whole flow can wait for its status.
    const mustWait = this.#nodesWithStartingPods.has(farNode) && this.#nowMs - lastMs < NAMING_WAIT_MS.address;
    return mustWait ? undefined : { flowId, serials: { source, destination }, isOpen, isDenial: isDenied };
  }

  #areNamesCurrent(node: string, namedAsOfMs: number, dependencies: readonly number[]): boolean {
    const lifetimeMs = LIFETIME_MS.least + (crc32(node) % (LIFETIME_MS.most - LIFETIME_MS.least));
    if (namedAsOfMs < this.#completeFromMs || this.#nowMs - namedAsOfMs > lifetimeMs) return false;
    return dependencies.every((subject) => (this.#changedMs.get(subject) ?? 0) < namedAsOfMs - SLACK_MS);
  }

  /** SHA-3 with a secret prefix is a secure MAC, as in KMAC (NIST SP 800-185). Unlike HMAC, it needs no native object. */
  #sign(node: string, text: string): string {
    return hash("sha3-256", `${this.#secret}\n${node}\n${text}`, "base64url").slice(0, SIGNATURE_LENGTH);
  }
}

function newSecret(): string {
  return randomBytes(16).toString("base64url");
}

/** Returns the addresses and pod names whose meaning an event changes. */
function subjectsOf({ event, kind, name, address, service }: ClaimEvent): string[] {
  if (event === "found") return [];
  if (service !== undefined) return service.addresses.map((each) => each.address);
  if (address !== undefined) return [address];
  return kind === "pod" ? [name] : [];
}

/** `timingSafeEqual` would need two buffers for each repeat. */
function startsWithInConstantTime(text: string, prefix: string): boolean {
  let difference = 0;
  for (let i = 0; i < prefix.length; i++) difference |= text.charCodeAt(i) ^ prefix.charCodeAt(i);
  return difference === 0;
}
