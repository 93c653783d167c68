/**
 * Address ownership lets several Nodes keep one address, because a replaced machine can have that of a Node that is not
 * deleted yet. An endpoint attaches its Node's labels to the address, so a kubelet could relabel another node by
 * reporting its address. This module picks the Nodes whose endpoints get a shared address.
 */
import { getOrInsert, setOrDelete } from "@bulrush/base";
import { type NodeResource, sameValue, type Update } from "@bulrush/model";
import { endpointAddresses } from "./node-endpoints.ts";

interface Claimant {
  readonly addresses: readonly string[];
  readonly isLive: boolean;
  readonly createdAtMs: number;
}

export class SharedAddresses {
  readonly #claimants = new Map<string, Claimant>();
  /** The claimants of each address, by node name. */
  readonly #byAddress = new Map<string, Map<string, Claimant>>();

  /** Records an update of a Node. Returns that node, and the others for which `cededBy` may have changed. */
  set(name: string, update: Update): ReadonlySet<string> {
    const before = this.#claimants.get(name);
    const after = claimantOf(update);
    const affected = new Set([name]);
    if (sameValue(before, after)) return affected;
    setOrDelete(this.#claimants, name, after);
    const kept = new Set(after?.addresses);
    for (const address of new Set([...(before?.addresses ?? []), ...kept])) {
      const claimants = getOrInsert(this.#byAddress, address, () => new Map<string, Claimant>());
      setOrDelete(claimants, name, kept.has(address) ? after : undefined);
      if (claimants.size === 0) this.#byAddress.delete(address);
      for (const other of claimants.keys()) affected.add(other);
    }
    return affected;
  }

  /** Returns a node's addresses that a Node with precedence also has. Nodes of equal precedence all keep an address. */
  cededBy(name: string): ReadonlySet<string> {
    const claimant = this.#claimants.get(name);
    if (claimant === undefined) return new Set();
    const isCeded = (address: string): boolean => {
      const rivals = this.#byAddress.get(address)?.values();
      return rivals?.some((rival) => precedes(rival, claimant)) ?? false;
    };
    return new Set(claimant.addresses.filter(isCeded));
  }
}

function claimantOf({ value, interfaces = [], isUnreachable, createdAtMs }: Update): Claimant | undefined {
  if (value === undefined) return undefined;
  return {
    addresses: endpointAddresses(value as NodeResource, interfaces),
    isLive: isUnreachable !== true,
    createdAtMs: createdAtMs ?? Number.MAX_SAFE_INTEGER,
  };
}

function precedes(a: Claimant, b: Claimant): boolean {
  return a.isLive === b.isLive ? a.createdAtMs < b.createdAtMs : a.isLive;
}
