import { copyString, putRecent } from "@bulrush/base";
import type { Update, WorkloadEndpoint } from "@bulrush/model";
import type { AddressesReleased } from "@bulrush/proto";
import { addressOf, NO_NETS, workloadNets } from "../sets/nets.ts";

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
 * Invariant: `#held` has each address once for every workload that has it.
 */
export class AddressReleases {
  readonly #holdingAt: (path: string) => Holding | undefined;
  readonly #held: (string[] | undefined)[] = Array.from({ length: BUCKETS });
  /** The workload that lost each address since the last flush, or "several". */
  readonly #lost = new Map<string, AddressHolder | "several">();
  /** Released addresses that have had no holder since. */
  readonly #recent = new Map<string, true>();
  readonly #reassigned = new Set<string>();

  /** @param holdingAt Returns what the graph has for a workload. */
  constructor(holdingAt: (path: string) => Holding | undefined) {
    this.#holdingAt = holdingAt;
  }

  /** Records a change of a workload. Call it before `holdingAt` reflects the change. */
  onChange({ nets, path, uidHash }: AddressHolder): void {
    const old = this.#holdingAt(path);
    const oldNets = old?.nets ?? NO_NETS;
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

  /** Returns the number of workloads that have this canonical /32 or /128 CIDR. */
  holdersOf(net: string): number {
    return this.#bucketOf(net).filter((held) => held === net).length;
  }

  /** Records holders from before this graph existed. The next flush releases the addresses that they no longer have. */
  inherit(holders: Iterable<AddressHolder>): void {
    for (const holder of holders)
      for (const net of holder.nets) if (!this.#stillHas(holder, net)) this.#lose(net, { ...holder, nets: [net] });
  }

  /** Lists the holders whose loss of an address has not been flushed. */
  *unflushed(): Generator<AddressHolder> {
    for (const [net, holder] of this.#lost)
      yield holder === "several" ? { path: "", uidHash: undefined, nets: [net] } : holder;
  }

  /** Returns the message for the changes since the last flush, if there is anything to report. */
  flush(): AddressesReleased | undefined {
    const released: string[] = [];
    for (const [net, holder] of this.#lost) {
      if (holder !== "several" && this.#stillHas(holder, net)) continue;
      released.push(net);
      if (this.holdersOf(net) > 0) this.#reassigned.add(net);
      else {
        this.#reassigned.delete(net);
        putRecent(this.#recent, copyString(net), true, MAX_RECENT);
      }
    }
    const [addresses = [], reassigned = []] = [released, [...this.#reassigned]].map((nets) => nets.map(addressOf));
    this.#lost.clear();
    this.#reassigned.clear();
    return addresses.length + reassigned.length === 0 ? undefined : { msg: "AddressesReleased", addresses, reassigned };
  }

  #lose(net: string, holder: AddressHolder): void {
    const first = this.#lost.get(net) ?? holder;
    const isSame = first !== "several" && first.path === holder.path && isSameUid(first.uidHash, holder.uidHash);
    this.#lost.set(net, isSame ? first : "several");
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

function isSameUid(a: number | undefined, b: number | undefined): boolean {
  return a === undefined || b === undefined || a === b;
}
