/**
 * The nftables table that stops the packets of denied flows. The policy rules cannot, because they accept everything
 * that conntrack knows.
 *
 *     forward, input, output ──in blocked-flows──> blocked ─┬─ in held-flows ──> drop
 *                                                           ├─ TCP ───────────> reset
 *                                                           └─ other ─────────> drop
 *
 * The kernel sends the reset for a bridged pod straight to its port, without undoing NAT. The client of a Service would
 * ignore it, so the prerouting chain finds that client's packets before they are translated.
 *
 * The table also persists state across restarts: a rule comment stores the expiry time, element comments describe the
 * flows, and a marker chain records that a flow recheck is pending.
 */
import type { Family } from "@bulrush/ip";
import {
  type NftConnection,
  type NftOperation,
  type Operand,
  type SetShape,
  type Statement,
  type TableRef,
  Transaction,
} from "@bulrush/nftables";
import type { MissingFeatures } from "../../config/kernel-features.ts";
import { supportedChain } from "../../kernel/nftables/supported-rules.ts";
import { dropAs, type DropChain, dropChain } from "../policy/render/named-drop.ts";
import {
  ACCEPT,
  address,
  addressKey,
  COUNTER,
  destinationTranslated,
  equals,
  goto,
  inSet,
  match,
  meta,
  newFlow,
  notInSet,
  port,
  verdict,
} from "../policy/render/statements.ts";

const TABLE_NAME = "calico-blocklist";
/** Set elements per transaction, chosen so that both sets' changes fit in the smallest netlink send buffer. */
const BATCH_ELEMENTS = 1000;
/** Matches the rule comment that stores the blocklist's expiry time, in Unix milliseconds. */
const EXPIRY_COMMENT = /^until (\d{1,15})$/;
const IS_TCP = equals(meta("l4proto"), "tcp");
/** Byte 13 of the TCP header, in which SYN is 2 and RST is 4 (RFC 9293, section 3.1). */
const TCP_FLAGS: Operand = { kind: "raw", offset: 13, bytes: 1 };
const IS_RESET = match(TCP_FLAGS, "==", { kind: "masked", mask: 4, value: 4 });
const IS_NOT_SYN = match(TCP_FLAGS, "==", { kind: "masked", mask: 2, value: 0 });
const DROP_CHAINS = [
  dropChain("revoked-connection"),
  dropChain("revoked-connection", "reject", [IS_TCP, COUNTER, { kind: "reject", with: "tcp-reset" }]),
];
const BLOCKED_CHAIN = "blocked";
/** Name of an empty marker chain. While it exists, established flows still need to be rechecked against policy. */
const RECHECK_MARKER_CHAIN = "recheck-pending";
/** The priorities of the base chains. All run before policy, and all but prerouting after DNAT. */
const PRIORITIES = { prerouting: -105, forward: -5, input: -5, output: -5 } as const;

/** What happens to the packets of one direction of a flow. TCP packets that are `rejected` get a reset. */
type Treatment = "held" | "rejected";

/** The elements of a set in the kernel, each with its comment. */
type WrittenSet = Map<string, string | undefined>;

/** The elements and the expiry time of a previous run. */
interface AdoptedTable {
  readonly elements: ReadonlyMap<string, Treatment>;
  readonly comments: ReadonlyMap<string, string>;
  /** Unix time in milliseconds. */
  readonly expiresAtMs: number;
}

/**
 * The table of one IP family. It writes only the elements that have changed, so no other flow is ever unblocked.
 *
 * Invariants: `#desired` and the kernel's sets differ only in the elements of `#changed`. While `#isInPlace` is true,
 * `#blocked` and `#held` are copies of the kernel's sets, with the comment of each element.
 */
export class BlocklistTable {
  readonly #family: Family;
  readonly #missingFeatures: MissingFeatures;
  readonly #desired = new Map<string, Treatment>();
  /** The desired comments in the blocked set. */
  readonly #comments = new Map<string, string>();
  readonly #changed = new Set<string>();
  readonly #blocked: WrittenSet = new Map();
  readonly #held: WrittenSet = new Map();
  /** True if the table has its sets and base chains. It is then changed in place, unless the kernel rejects that. */
  #isInPlace = false;
  #isDirty = false;
  #isRecheckDue = false;

  constructor(family: Family, missingFeatures: MissingFeatures) {
    this.#family = family;
    this.#missingFeatures = missingFeatures;
  }

  get isRecheckDue(): boolean {
    return this.#isRecheckDue;
  }

  /** Returns the operations that create the marker chain. The caller runs them. */
  markRecheckDue(): readonly NftOperation[] {
    this.#isRecheckDue = true;
    const table = blocklistTable(this.#family);
    return new Transaction().addTable(table).addChain(table, RECHECK_MARKER_CHAIN).operations;
  }

  /** Makes the next {@link write} delete the marker chain. */
  clearRecheckDue(): void {
    this.#isDirty ||= this.#isRecheckDue;
    this.#isRecheckDue = false;
  }

  /** Reads the table of a previous run. The caller must {@link set} each of its elements. Throws an NftError. */
  adopt(nft: NftConnection): AdoptedTable | undefined {
    const table = nft.readTable(blocklistTable(this.#family).family, TABLE_NAME);
    if (table === undefined) return undefined;
    const { blocked, held } = setsOf(this.#family);
    this.#isRecheckDue ||= table.chains.has(RECHECK_MARKER_CHAIN);
    this.#isInPlace = table.sets.has(blocked.name);
    const comments = table.sets.get(blocked.name)?.comments ?? new Map<string, string>();
    this.#blocked.clear();
    this.#held.clear();
    for (const element of table.sets.get(blocked.name)?.elements ?? [])
      this.#blocked.set(element, comments.get(element));
    for (const element of table.sets.get(held.name)?.elements ?? []) this.#held.set(element, undefined);
    for (const element of this.#held.keys()) if (!this.#blocked.has(element)) this.set(element, undefined);
    const elements = new Map<string, Treatment>();
    for (const element of this.#blocked.keys()) elements.set(element, this.#held.has(element) ? "held" : "rejected");
    const comment = table.chains.get("forward")?.rules[0]?.comment ?? "";
    return { elements, comments, expiresAtMs: Number(EXPIRY_COMMENT.exec(comment)?.[1] ?? 0) };
  }

  /** Changes an element as of the next {@link write}. `undefined` removes it. */
  set(element: string, treatment: Treatment | undefined, comment?: string): void {
    if (treatment === undefined) this.#desired.delete(element);
    else this.#desired.set(element, treatment);
    if (comment === undefined) this.#comments.delete(element);
    else this.#comments.set(element, comment);
    this.#changed.add(element);
    this.#isDirty = true;
  }

  /** Makes the next {@link write} add every element again, because another process may have removed some. */
  refill(): void {
    for (const [element, treatment] of this.#desired) this.set(element, treatment, this.#comments.get(element));
  }

  /** Writes the changes. `expiresAtMs` is the Unix time at which the last element expires. Throws an NftError. */
  write(nft: Pick<NftConnection, "run">, expiresAtMs: () => number): void {
    if (!this.#isDirty) return;
    const isInPlace = this.#isInPlace;
    // If the write throws, the next one recreates the table.
    this.#isInPlace = false;
    if (!isInPlace) {
      this.#blocked.clear();
      this.#held.clear();
      this.refill();
    }
    const changed = [...this.#changed];
    const transaction = this.#renderTable(isInPlace, expiresAtMs());
    nft.run(transaction.append(this.#updateSets(changed.slice(0, BATCH_ELEMENTS))));
    for (let i = BATCH_ELEMENTS; i < changed.length; i += BATCH_ELEMENTS)
      nft.run(this.#updateSets(changed.slice(i, i + BATCH_ELEMENTS)));
    this.#isInPlace = isInPlace || this.#desired.size > 0;
    this.#changed.clear();
    this.#isDirty = false;
  }

  /** Returns the transaction that brings `elements` up to date, and records its effect. */
  #updateSets(elements: readonly string[]): Transaction {
    const table = blocklistTable(this.#family);
    const { blocked, held } = setsOf(this.#family);
    const transaction = new Transaction();
    const update = (shape: SetShape, written: WrittenSet, isMember: (element: string) => boolean): void => {
      const members = elements.filter(isMember);
      const comments = new Map<string, string>();
      for (const element of shape === blocked ? members : []) {
        const comment = this.#comments.get(element);
        if (comment !== undefined) comments.set(element, comment);
      }
      // The kernel cannot change a comment, so its element is replaced within the transaction.
      const isOutdated = (element: string): boolean =>
        !isMember(element) || written.get(element) !== comments.get(element);
      const removed = elements.filter((element) => written.has(element) && isOutdated(element));
      transaction.deleteElements(table, shape, removed).addElements(table, shape, members, comments);
      for (const element of removed) written.delete(element);
      for (const element of members) written.set(element, comments.get(element));
    };
    update(blocked, this.#blocked, (element) => this.#desired.has(element));
    update(held, this.#held, (element) => this.#desired.get(element) === "held");
    return transaction;
  }

  /**
   * Returns a transaction that writes everything but the elements, or deletes a table that would be empty. `isInPlace`
   * always keeps the base chains, because deleting one makes the kernel drop all queued packets, such as DNS replies.
   */
  #renderTable(isInPlace: boolean, expiresAtMs: number): Transaction {
    const table = blocklistTable(this.#family);
    const isEmpty = this.#desired.size === 0;
    const transaction = new Transaction().addTable(table);
    // In place, the table is also reactivated, in case another program has made it dormant.
    if (isInPlace)
      transaction.addTable(table, false).addChain(table, RECHECK_MARKER_CHAIN).deleteChain(table, RECHECK_MARKER_CHAIN);
    else transaction.deleteTable(table);
    if (this.#isRecheckDue) transaction.addTable(table).addChain(table, RECHECK_MARKER_CHAIN);
    if (isEmpty && !isInPlace) return transaction;

    const { blocked, held } = setsOf(this.#family);
    transaction.addTable(table).addSet(table, blocked).addSet(table, held);
    const verdicts = [
      [isInSet(this.#family, held), ...dropAs("revoked-connection")],
      [IS_TCP, ...dropAs("revoked-connection", "reject")],
      dropAs("revoked-connection"),
    ];
    const blockedChain = { name: BLOCKED_CHAIN, rules: verdicts.map((statements) => ({ statements })) };
    for (const chain of [...DROP_CHAINS, blockedChain]) {
      const { name, rules } = supportedChain(chain, table.family, this.#missingFeatures);
      transaction.addChain(table, name).flushChain(table, name);
      for (const rule of rules) transaction.addRule(table, name, rule);
    }
    for (const hook of ["prerouting", "forward", "input", "output"] as const)
      transaction
        .addChain(table, hook, { type: "filter", hook, priority: PRIORITIES[hook], policy: "accept" })
        .flushChain(table, hook);
    if (isEmpty) return transaction;

    const block = [isInSet(this.#family, blocked), goto(BLOCKED_CHAIN)];
    // The resets of the chain above pass the output hook. Those for a process on this host then arrive on loopback.
    const isExternal = match(meta("iifname"), "!=", { kind: "value", value: "lo" });
    const backend = backendKey(this.#family);
    const isRejected = [inSet(backend, blocked.name), notInSet(backend, held.name)];
    const reset = [IS_TCP, destinationTranslated(), ...isRejected, ...dropAs("revoked-connection", "reject")];
    return (
      transaction
        .addRule(table, "prerouting", { statements: reset })
        // The server's reset has closed the entry. A new connection may use the same port for another backend.
        .addRule(table, "prerouting", { statements: [IS_TCP, newFlow(), IS_NOT_SYN, ...block] })
        .addRule(table, "forward", { statements: block, comment: `until ${expiresAtMs}` })
        .addRule(table, "input", { statements: [isExternal, ...block] })
        .addRule(table, "output", { statements: [IS_TCP, IS_RESET, verdict(ACCEPT)] })
        .addRule(table, "output", { statements: block })
    );
  }
}

/** Returns the chains that count the packets of blocked flows, each with its table. */
export function blocklistDrops(family: Family): [TableRef, DropChain][] {
  return DROP_CHAINS.map((chain) => [blocklistTable(family), chain]);
}

export function blocklistTable(family: Family): TableRef {
  return { family: family === 4 ? "ip" : "ip6", name: TABLE_NAME };
}

/** Every held element is also in the blocked set, so that a packet of any other flow needs only one lookup. */
function setsOf(family: Family): { readonly blocked: SetShape; readonly held: SetShape } {
  const key = ["inet_proto", addressKey(family), "inet_service", addressKey(family), "inet_service"] as const;
  return {
    blocked: { name: "blocked-flows", key, interval: false },
    held: { name: "held-flows", key, interval: false },
  };
}

function isInSet(family: Family, { name }: SetShape): Statement {
  const parts = [meta("l4proto"), address("src", family), port("src"), address("dst", family), port("dst")];
  return inSet({ kind: "concat", parts }, name);
}

/** Returns the key that a client's packet will have after DNAT. */
function backendKey(family: Family): Operand {
  const server: Operand[] = [
    { kind: "ct", key: family === 4 ? "reply ip saddr" : "reply ip6 saddr" },
    { kind: "ct", key: "reply proto-src" },
  ];
  return { kind: "concat", parts: [meta("l4proto"), address("src", family), port("src"), ...server] };
}
