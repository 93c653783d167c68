import { addCount, setOrDelete } from "@bulrush/base";
import { canonicalCidr, CidrTrie, parseCidr } from "@bulrush/ip";
import { addressOfNet, NO_NETS } from "../sets/nets.ts";

/** The number of changed networks above which looking up every address is cheaper than comparing prefixes first. */
const MAX_PREFIXES = 32;

/** Tracks the addresses of workloads that no pod network covers. Only they need a target of their own. */
export class PodAddresses {
  readonly #onChanged: (address: string) => void;
  readonly #networks = new CidrTrie<true>();
  readonly #netsByPath = new Map<string, readonly string[]>();
  /** The number of workloads that have each uncovered address. */
  readonly #counts = new Map<string, number>();

  /** @param onChanged Called with each address for which `isUncovered` may have changed. */
  constructor(onChanged: (address: string) => void) {
    this.#onChanged = onChanged;
  }

  isUncovered(address: string): boolean {
    return this.#counts.has(address);
  }

  /** Sets or removes the canonical /32 and /128 CIDRs of a workload or peer group. */
  setPod(path: string, nets: readonly string[] | undefined): void {
    this.#count(this.#netsByPath.get(path) ?? NO_NETS, -1);
    this.#count(nets ?? NO_NETS, 1);
    setOrDelete(this.#netsByPath, path, nets);
  }

  /**
   * Adds or removes the pod networks with these canonical CIDRs. Scans all addresses if there are any changes, and
   * returns the paths of the pods that they may affect.
   */
  setNetworks(changed: readonly string[], exists: (network: string) => boolean): string[] {
    if (changed.length === 0) return [];
    const prefixes = changed.length > MAX_PREFIXES ? [""] : changed.map(textPrefix);
    const mayChange = (net: string): boolean => prefixes.some((prefix) => net.startsWith(prefix));
    const pods = Array.from(this.#netsByPath.entries().filter(([, nets]) => nets.some(mayChange)));
    const affected = pods.flatMap(([, nets]) => nets.filter(mayChange));
    this.#count(affected, -1);
    for (const network of changed) {
      const cidr = parseCidr(network);
      if (cidr === undefined) continue;
      if (exists(network)) this.#networks.set(cidr, true);
      else this.#networks.delete(cidr);
    }
    this.#count(affected, 1);
    return pods.map(([path]) => path);
  }

  #count(nets: readonly string[], change: 1 | -1): void {
    for (const net of nets) {
      const cidr = parseCidr(net);
      if (cidr === undefined || this.#networks.lookup(cidr) !== undefined) continue;
      const address = addressOfNet(net);
      addCount(this.#counts, address, change);
      this.#onChanged(address);
    }
  }
}

/** Returns text with which every canonical address in a CIDR starts. */
function textPrefix(network: string): string {
  const [address = "", length] = canonicalCidr(network)?.split("/") ?? [];
  if (!address.includes(":")) return address.split(".", Number(length) >> 3).join(".");
  // The spelling of a zero group depends on the rest of the address.
  return address
    .replace(/(^|:)[0:].*/, "")
    .split(":", Number(length) >> 4)
    .join(":");
}
