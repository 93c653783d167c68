import { isDeepStrictEqual } from "node:util";
import { type Family, familyOf } from "@bulrush/ip";
import type { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import { rule } from "../policy/render/layer.ts";
import {
  address,
  addressKey,
  equals,
  goto,
  inDirection,
  meta,
  outInterfaces,
  port,
  withoutFlow,
} from "../policy/render/statements.ts";

/** The NFLOG group of DNS replies. It is arbitrary, and far from the low numbers that other programs use. */
export const REPLY_GROUP = 25_353;

/** The NFLOG prefix of a reply that conntrack does not know, and whose lookup therefore causes no event. */
export const UNTRACKED_REPLY = "dns-untracked";

/** Each address has its own limits, so that no pod can hide the lookups of another. */
const COPIES = [
  { state: inDirection("reply"), prefix: "dns" },
  { state: withoutFlow(), prefix: UNTRACKED_REPLY },
].map(({ state, prefix }) =>
  rule(
    state,
    { kind: "limit", rate: 50, unit: "second", burst: 500, over: false },
    { kind: "nflog", group: REPLY_GROUP, prefix, snaplen: 4096 },
  ),
);
const FAMILIES = [4, 6] as const;

/** The interfaces behind which a pod may be before the agent knows it. */
interface UnknownPodInterfaces {
  readonly prefixes: readonly string[];
  readonly bridges: readonly string[];
}

/** Maintains the table that copies the DNS replies to local pods to NFLOG. It holds and drops no packet. */
export class ReplyTable {
  readonly #table: DesiredTable;
  #addresses: ReadonlySet<string> = new Set();
  #unknownPods: UnknownPodInterfaces | undefined;
  #hasBaseChain = false;

  constructor(table: DesiredTable) {
    this.#table = table;
    // The chains and maps are in the kernel only while the base chain exists, which is the only reference to them.
    for (const family of FAMILIES)
      table.registerMap({ name: mapOf(family), key: addressKey(family), elements: new Map() });
    table.registerChain("to-unknown-pods", () => ({ name: "to-unknown-pods", rules: COPIES }));
    this.#registerDispatch();
  }

  /** Sets the pods' addresses. */
  update(addresses: ReadonlySet<string>): void {
    const changed = addresses.symmetricDifference(this.#addresses);
    if (changed.size === 0) return;
    this.#addresses = addresses;
    for (const text of changed) {
      const name = chainOf(text);
      const map = mapOf(familyOf(text));
      if (addresses.has(text)) {
        this.#table.registerChain(name, () => ({ name, rules: COPIES }));
        this.#table.setMapElement(map, text, { kind: "goto", chain: name });
      } else {
        this.#table.setMapElement(map, text, undefined);
        this.#table.unregisterChain(name);
      }
    }
    this.#updateBaseChain();
  }

  /** Also copies the replies to other addresses on these interfaces, within one shared limit. `undefined` ends that. */
  setUnknownPods(interfaces: UnknownPodInterfaces | undefined): void {
    if (isDeepStrictEqual(interfaces, this.#unknownPods)) return;
    this.#unknownPods = interfaces;
    this.#registerDispatch();
    this.#updateBaseChain();
  }

  #registerDispatch(): void {
    const toPods = FAMILIES.map((family) => rule({ kind: "vmap", key: address("dst", family), map: mapOf(family) }));
    const { bridges = [], prefixes = [] } = this.#unknownPods ?? {};
    const interfaces = [...prefixes.map(outInterfaces), ...bridges.map((name) => equals(meta("oifname"), name))];
    const toUnknownPods = interfaces.map((match) => rule(match, goto("to-unknown-pods")));
    this.#table.registerChain("to-pods", () => ({ name: "to-pods", rules: [...toPods, ...toUnknownPods] }));
  }

  #updateBaseChain(): void {
    // An agent that starts without pods has no rules here. Keeping them would make its restart change the ruleset.
    const mayHavePods = this.#addresses.size > 0 || this.#unknownPods !== undefined;
    if (mayHavePods === this.#hasBaseChain) return;
    this.#hasBaseChain = mayHavePods;
    if (!mayHavePods) return this.#table.unregisterBaseChain("replies");
    // The hook follows policy and the reversal of DNAT. The replies of NodeLocal DNSCache are untracked.
    this.#table.registerBaseChain({
      name: "replies",
      base: { type: "filter", hook: "postrouting", priority: 120, policy: "accept" },
      rules: ["udp", "tcp"].map((name) =>
        rule(equals(meta("l4proto"), name), equals(port("src"), 53), goto("to-pods")),
      ),
    });
  }
}

function mapOf(family: Family): string {
  return `pods-v${family}`;
}

function chainOf(text: string): string {
  return `to-${text.replaceAll(":", "_")}`;
}
