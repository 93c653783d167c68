import { must } from "@bulrush/base";
import { addressBytes, type Family, familyOf, parseAddress } from "@bulrush/ip";
import type { LoopbackSender } from "@bulrush/netlink";
import type { ExpiringElement, NftConnection, Operand, RuleState, Statement } from "@bulrush/nftables";
import type { MarkBits } from "../../config/dataplane-config.ts";
import type { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import { standbyName } from "../../kernel/nftables/table-swap.ts";
import { DOMAIN_UPDATE_CHAINS, TABLE_NAME } from "../../kernel/nftables/tables.ts";
import { rule } from "../policy/render/layer.ts";
import { DOMAIN_SET } from "../policy/render/rule/domain-match.ts";
import {
  ACCEPT,
  DROP,
  equals,
  goto,
  isPort,
  isProtocol,
  match,
  meta,
  outInterface,
  setMark,
  verdict,
} from "../policy/render/statements.ts";

/*
 * The domain name set is written from the packet path. A transaction would wait for those of other programs, and would
 * make iptables-nft and nft start over, so that frequent lookups could stop kube-proxy.
 *
 *     DomainSet.write ──UDP to loopback──> receive ──> apply ─────────────────────────────────────────> acknowledge
 *                                                      update @cali-dns { payload timeout TIMEOUTS_MS[n] }   drop
 *
 * The payload is n as one byte, three bytes of padding, and the element. An n of 0 deletes the element. Only a process
 * with network capabilities can set the packet mark that the hook requires.
 *
 * The drop tells the sender that the set has changed. It has a later hook of its own, because two tables filter while
 * one replaces the other, and both need every update.
 */

/** The discard port. */
const PORT = 9;
/** The hook priority at which updates are applied. It is ahead of conntrack and of other programs' rules. */
const PRIORITY = -450;
/** How long an element outlives its address if no agent closes it, so that an outage does not end allowed traffic. */
export const OUTAGE_MARGIN_MS = 300_000;
/** How long an element lasts after the agent has found its address expired. */
export const CLOSING_MS = 2000;
/**
 * The timeouts that an element can have, in ascending order. From index 2 on, they are 2^n s plus the margin. 2^17 s
 * exceeds the longest TTL, which is one day.
 */
const TIMEOUTS_MS = [0, CLOSING_MS, ...Array.from({ length: 16 }, (_, i) => 1000 * 2 ** (i + 2) + OUTAGE_MARGIN_MS)];
const UDP_HEADER_BYTES = 8;

/** An element of the domain name set, as `LIST-ID POD ADDRESS TRANSLATED-ADDRESS`. */
export type Element = string;

export function elementOf(list: string, podAddress: string, address: string, translated: string): Element {
  return `${list} ${podAddress} ${address} ${translated}`;
}

export function podAddressOf(element: Element): string {
  return element.split(" ")[1] ?? "";
}

function markOf({ scratch0, scratch1 }: MarkBits): number {
  return scratch0 + scratch1;
}

/** Adds the chains that {@link KernelDomainSet} needs to a table. */
export function addUpdateChains(table: DesiredTable, family: Family, marks: MarkBits): void {
  const raw = (offset: number, bytes: number): Operand => ({ kind: "raw", offset: UDP_HEADER_BYTES + offset, bytes });
  const bytes = family === 4 ? 4 : 16;
  const parts = [raw(4, 4), raw(8, 4), ...[0, 1, 2].map((i) => raw(12 + i * bytes, bytes))];
  const key = { kind: "concat", parts } as const;
  const appliedBit = marks.accept;
  const rules = TIMEOUTS_MS.map((timeoutMs, n): RuleState => {
    const update: Statement = { kind: "update-set", set: DOMAIN_SET, key, timeoutMs };
    return rule(equals(raw(0, 1), n), update, setMark(appliedBit), verdict(ACCEPT));
  });
  const { receive, apply, acknowledge } = DOMAIN_UPDATE_CHAINS;
  table.registerChain(apply, () => ({ name: apply, rules }));

  const isToDiscardPort = [outInterface("lo"), isProtocol("udp"), isPort("dst", PORT)];
  // The match ignores that bit, because the other table may already have applied the update.
  const otherBits = ~appliedBit >>> 0;
  const isUpdate = match(meta("mark"), "==", { kind: "masked", mask: otherBits, value: markOf(marks) });
  table.registerBaseChain({
    name: receive,
    base: { type: "filter", hook: "output", priority: PRIORITY, policy: "accept" },
    rules: [rule(isUpdate, ...isToDiscardPort, goto(apply))],
  });
  const isApplied = equals(meta("mark"), markOf(marks) + appliedBit);
  table.registerBaseChain({
    name: acknowledge,
    base: { type: "filter", hook: "output", priority: PRIORITY + 1, policy: "accept" },
    rules: [rule(isApplied, ...isToDiscardPort, verdict(DROP))],
  });
}

/** Removes the chains that {@link addUpdateChains} added. */
export function removeUpdateChains(table: DesiredTable): void {
  table.unregisterBaseChain(DOMAIN_UPDATE_CHAINS.receive);
  table.unregisterBaseChain(DOMAIN_UPDATE_CHAINS.acknowledge);
}

/** Changes the elements of the domain name set. Any thread may have one. */
export class KernelDomainSet {
  readonly #sender: LoopbackSender;
  readonly #payload = Buffer.alloc(60);
  /**
   * True if a write has failed to delete or expire an element, so the kernel may still allow an address that should be
   * closed. `DomainNames` resets it when it reads the sets back to delete such elements.
   */
  mayHaveLeftovers = false;

  constructor(openSender: (mark: number, port: number) => LoopbackSender, marks: MarkBits) {
    this.#sender = openSender(markOf(marks), PORT);
  }

  /**
   * Makes an element expire after `lifetimeMs`, rounded up to one of {@link TIMEOUTS_MS}, even if it would have lasted
   * longer. A lifetime of 0 deletes it. Returns the reason if the kernel did not take the change.
   */
  write(element: Element, lifetimeMs: number): string | undefined {
    const error = this.#send(element, lifetimeMs);
    if (error !== undefined && lifetimeMs <= CLOSING_MS) this.mayHaveLeftovers = true;
    return error;
  }

  #send(element: Element, lifetimeMs: number): string | undefined {
    const [list = "", ...addresses] = element.split(" ");
    const payload = this.#payload;
    const timeoutIndex = TIMEOUTS_MS.findIndex((timeoutMs) => timeoutMs >= lifetimeMs);
    payload[0] = timeoutIndex < 0 ? TIMEOUTS_MS.length - 1 : timeoutIndex;
    payload.write(list, 4, "hex");
    // The two halves of the list's ID are of type `mark`, which is in host byte order.
    payload.subarray(4, 12).swap32();
    let length = 12;
    for (const text of addresses) {
      const bytes = addressBytes(must(parseAddress(text), "an address"));
      payload.set(bytes, length);
      length += bytes.length;
    }
    const error = this.#sender.send(familyOf(element), payload.subarray(0, length));
    // A rule drops the datagram once the set has changed.
    return error === "EPERM" ? undefined : error || "the set is missing or full";
  }

  close(): void {
    this.#sender.close();
  }
}

/**
 * Reads the elements of the domain name sets, with their remaining times. Skips dormant tables, whose sets have missed
 * deletions. Throws a NetlinkError.
 */
export function readDomainSets(nft: Pick<NftConnection, "isActive" | "expiringElements">): ExpiringElement[] {
  const names = [TABLE_NAME, standbyName(TABLE_NAME)];
  const tables = (["ip", "ip6"] as const).flatMap((family) => names.map((name) => ({ family, name })));
  return tables
    .filter(({ family, name }) => nft.isActive(family, name))
    .flatMap(({ family, name }) => nft.expiringElements(family, name, DOMAIN_SET))
    .map(({ element, timeoutMs }) => ({
      element: element.replace(/^0x(\w+) \. 0x/, "$1").replaceAll(" . ", " "),
      timeoutMs,
    }));
}
