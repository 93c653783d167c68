import { setOrDelete } from "@bulrush/base";
import { CidrTrie, type Family, parseAddress, parseCidr } from "@bulrush/ip";
import type { ToDataplane } from "@bulrush/proto";

/** Tracks the pod CIDRs of all nodes and the IP pools. */
export class PodRanges {
  readonly #bySource = new Map<string, readonly string[]>();
  /** Built on demand. */
  #tries: Readonly<Record<Family, CidrTrie<true>>> | undefined;

  onUpdate(message: ToDataplane): void {
    if (message.msg === "HostMetadataUpdate") this.#set(`node ${message.hostname}`, message.pod_cidrs);
    else if (message.msg === "HostMetadataRemove") this.#set(`node ${message.hostname}`, undefined);
    else if (message.msg === "IPAMPoolUpdate") this.#set(`pool ${message.id}`, [message.pool.cidr]);
    else if (message.msg === "IPAMPoolRemove") this.#set(`pool ${message.id}`, undefined);
  }

  /** Returns true if there are ranges in the address's IP family, and the address is in none of them. */
  excludes(text: string): boolean {
    if (this.#tries === undefined) {
      this.#tries = { 4: new CidrTrie(), 6: new CidrTrie() };
      for (const cidr of [...this.#bySource.values()].flat().flatMap((each) => parseCidr(each) ?? []))
        this.#tries[cidr.family].set(cidr, true);
    }
    const address = parseAddress(text);
    const trie = address && this.#tries[address.family];
    return address !== undefined && Boolean(trie?.size) && trie?.lookup(address) === undefined;
  }

  #set(source: string, cidrs: readonly string[] | undefined): void {
    if (cidrs?.join() !== this.#bySource.get(source)?.join()) this.#tries = undefined;
    setOrDelete(this.#bySource, source, cidrs);
  }
}
