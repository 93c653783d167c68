import { addCount, copyString, putRecent } from "@bulrush/base";
import { parseKey, type Update, type WorkloadEndpoint } from "@bulrush/model";
import { type AddressChange, type AddressesReleased, ANY_ADDRESS } from "@bulrush/proto";
import { addressOf, hostNets, NO_NETS, workloadNets } from "../sets/nets.ts";

/** Number of lists in the index of addresses. A Map would need five times the memory per address. */
const BUCKETS = 8191;
/** Number of released addresses whose next owner is reported. */
const MAX_RECENT = 8192;

/** The identity and addresses of the workload at a key path. */
interface Holding {
  /** Distinguishes pods with the same name. If it is missing, the workload counts as the same as any other. */
  readonly uidHash: number | undefined;
  /** Canonical /32 and /128 CIDRs. */
  readonly nets: readonly string[];
}

/** A workload that has or had addresses. */
export interface AddressHolder extends Holding {
  readonly path: string;
}

/** Returns the holder that a datastore update describes. The update must be for a workload endpoint. */
export function holderOf({ path, value }: Pick<Update, "path" | "value">): AddressHolder {
  const endpoint = value as WorkloadEndpoint | undefined;
  const hash = endpoint?.uid_hash;
  // V8 stores a signed 32-bit integer in the object, and a larger number in an allocation of its own.
  return { path, uidHash: hash === undefined ? undefined : hash | 0, nets: workloadNets(endpoint) };
}

/**
 * Finds the addresses that have stopped belonging to a workload between two flushes. An address that the same workload
 * has again by the flush is not released.
 *
 * On a scoped stream, another host's workload can leave the stream and keep its address. Only local workloads count
 * there, and Typha reports the changes of the others.
 *
 * This class runs in each agent's calculation graph, and tells that node's dataplane which flows to clean up.
 * `AddressLog` runs in Typha, where it produces those reports and keeps them for nodes that reconnect. Both only observe
 * changes over time. `AddressOwnership` in `@bulrush/convert` runs before them, and decides who gets an address that
 * several objects claim at once.
 *
 * Invariant: `#held` has each address once for every workload endpoint that has it.
 */
export class AddressReleases {
  readonly #hostname: string;
  readonly #holdingAt: (path: string) => Holding | undefined;
  // oxlint-disable-next-line unicorn/no-new-array -- Array.from() takes longer than building the rest of the graph.
  readonly #held = new Array<string[] | undefined>(BUCKETS);
  /** The number of local workloads that have each address. */
  readonly #heldLocally = new Map<string, number>();
  /** The distinct workloads that lost each address since the last flush. */
  readonly #lost = new Map<string, readonly AddressHolder[]>();
  /** The changes that Typha reported since the last flush, merged by address. `releasedBy` is never this host. */
  readonly #reported = new Map<string, AddressChange>();
  /** Released addresses that have had no holder since. */
  readonly #recent = new Map<string, true>();
  readonly #reassigned = new Set<string>();
  #isIncomplete = false;

  /** @param holdingAt Returns what the graph has for a workload. */
  constructor(hostname: string, holdingAt: (path: string) => Holding | undefined) {
    this.#hostname = hostname;
    this.#holdingAt = holdingAt;
  }

  /** Records a change of a workload. Call it before `holdingAt` reflects the change. */
  onChange({ nets, path, uidHash }: AddressHolder, hostname: string): void {
    const old = this.#holdingAt(path);
    const oldNets = old?.nets ?? NO_NETS;
    if (hostname === this.#hostname) {
      for (const net of nets) addCount(this.#heldLocally, net, 1);
      for (const net of oldNets) addCount(this.#heldLocally, net, -1);
    }
    for (const net of oldNets) {
      const bucket = this.#bucketOf(net);
      if (!nets.includes(net)) bucket.splice(bucket.indexOf(net), 1);
      else if (isSameUid(old?.uidHash, uidHash)) continue;
      this.#lose(net, { path, uidHash: old?.uidHash, nets: [net] });
    }
    for (const net of nets) {
      if (!oldNets.includes(net)) this.#bucketOf(net).push(net);
      if (this.#recent.delete(net)) this.#reassigned.add(net);
    }
  }

  /** Records a change that Typha reported. Ignores a malformed address. */
  onReported({ address, isOwned, releasedBy }: AddressChange): void {
    this.#isIncomplete ||= address === ANY_ADDRESS;
    const [net] = hostNets([address]);
    if (net === undefined) return;
    const earlier = this.#reported.get(net)?.releasedBy;
    // `onChange` finds this host's releases. Repeating one later would delete the flows of the next owner.
    const node = releasedBy === this.#hostname ? earlier : earlier || (releasedBy ?? earlier);
    this.#reported.set(net, { address, isOwned, ...(node !== undefined && { releasedBy: node }) });
  }

  /** Records holders from before this graph existed. The next flush releases the addresses that they no longer have. */
  inherit(holders: Iterable<AddressHolder>): void {
    for (const holder of holders)
      for (const net of holder.nets) if (!this.#stillHas(holder, net)) this.#lose(net, { ...holder, nets: [net] });
  }

  /** Lists the holders whose loss of an address has not been flushed. */
  *unflushed(): Generator<AddressHolder> {
    for (const holders of this.#lost.values()) yield* holders;
  }

  /** Returns the message for the changes since the last flush, if there is anything to report. */
  flush(isScoped: boolean): AddressesReleased | undefined {
    const released = new Set<string>();
    for (const [net, holders] of this.#lost)
      if (holders.some((holder) => !this.#stillHas(holder, net) && (!isScoped || this.#isLocal(holder))))
        released.add(net);
    for (const [net, { isOwned, releasedBy }] of this.#reported) {
      // An unknown node may be this one.
      if (!releasedBy && this.#heldLocally.has(net)) continue;
      if (releasedBy !== undefined) released.add(net);
      if (!isOwned) continue;
      this.#recent.delete(net);
      this.#reassigned.add(net);
    }
    for (const net of released) {
      const isHeld = isScoped ? this.#heldLocally.has(net) : this.#bucketOf(net).includes(net);
      if (isHeld || this.#reported.get(net)?.isOwned) this.#reassigned.add(net);
      else {
        this.#reassigned.delete(net);
        putRecent(this.#recent, copyString(net), true, MAX_RECENT);
      }
    }
    const [addresses = [], reassigned = []] = [released, this.#reassigned].map((nets) => [...nets].map(addressOf));
    this.#lost.clear();
    this.#reported.clear();
    this.#reassigned.clear();
    if (this.#isIncomplete) {
      this.#isIncomplete = false;
      return { msg: "AddressesReleased", addresses, reassigned, isIncomplete: true };
    }
    return addresses.length + reassigned.length === 0 ? undefined : { msg: "AddressesReleased", addresses, reassigned };
  }

  #lose(net: string, holder: AddressHolder): void {
    const holders = this.#lost.get(net) ?? [];
    if (!holders.some(({ path, uidHash }) => path === holder.path && isSameUid(uidHash, holder.uidHash)))
      this.#lost.set(net, holders.concat(holder));
  }

  #isLocal({ path }: AddressHolder): boolean {
    const key = parseKey(path);
    return key?.type === "WorkloadEndpoint" && key.hostname === this.#hostname;
  }

  #stillHas({ path, uidHash }: AddressHolder, net: string): boolean {
    const current = this.#holdingAt(path);
    return current !== undefined && isSameUid(current.uidHash, uidHash) && current.nets.includes(net);
  }

  #bucketOf(net: string): string[] {
    let hash = 0;
    for (let i = 0; i < net.length; i++) hash = (hash * 31 + net.charCodeAt(i)) % BUCKETS;
    return (this.#held[hash] ??= []);
  }
}

/** Whether two hashes of pod UIDs may belong to the same pod. */
export function isSameUid(a: number | undefined, b: number | undefined): boolean {
  return a === undefined || b === undefined || a === b;
}
