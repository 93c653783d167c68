import { must } from "@bulrush/base";
import { addressBytes, type Family, familyOf, parseAddress } from "@bulrush/ip";
import type { LoopbackSender } from "@bulrush/netlink";
import type { ExpiringElement, NftConnection, Operand, RuleState } from "@bulrush/nftables";
import type { MarkBits } from "../../config/dataplane-config.ts";
import type { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import { standbyName } from "../../kernel/nftables/table-swap.ts";
import { DOMAIN_UPDATE_HOOK, TABLE_NAME } from "../../kernel/nftables/tables.ts";
import { rule } from "../policy/render/layer.ts";
import { DOMAIN_SET } from "../policy/render/rule/domain-match.ts";
import { DROP, equals, goto, isPort, isProtocol, meta, outInterface, verdict } from "../policy/render/statements.ts";

/*
 * The domain name set is written from the packet path. A transaction would wait for those of other programs, and would
 * make iptables-nft and nft start over, so that frequent lookups could stop kube-proxy.
 *
 *     DomainSet.write ──UDP to loopback──> output hook ──> update @cali-dns { payload timeout TIMEOUTS_MS[n] } drop
 *
 * The payload is n as one byte, three bytes of padding, and the element. An n of 0 deletes the element. Only a process
 * with network capabilities can set the packet mark that the hook requires.
 */

/** The discard port. */
const PORT = 9;
const UPDATE_CHAIN = "cali-dns-update";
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

function markOf({ scratch0, scratch1 }: MarkBits): number {
  return scratch0 + scratch1;
}

/** Adds the chains that {@link DomainSet} needs to a table. */
export function addUpdateChains(table: DesiredTable, family: Family, marks: MarkBits): void {
  const raw = (offset: number, bytes: number): Operand => ({ kind: "raw", offset: UDP_HEADER_BYTES + offset, bytes });
  const bytes = family === 4 ? 4 : 16;
  const parts = [raw(4, 4), raw(8, 4), ...[0, 1, 2].map((i) => raw(12 + i * bytes, bytes))];
  const rules = TIMEOUTS_MS.map((timeoutMs, n): RuleState => {
    const key = { kind: "concat", parts } as const;
    return rule(equals(raw(0, 1), n), { kind: "update-set", set: DOMAIN_SET, key, timeoutMs }, verdict(DROP));
  });
  table.registerChain(UPDATE_CHAIN, () => ({ name: UPDATE_CHAIN, rules }));
  const isUpdate = [equals(meta("mark"), markOf(marks)), outInterface("lo"), isProtocol("udp"), isPort("dst", PORT)];
  table.registerBaseChain({
    name: DOMAIN_UPDATE_HOOK,
    // It runs ahead of conntrack and of other programs' rules.
    base: { type: "filter", hook: "output", priority: -450, policy: "accept" },
    rules: [rule(...isUpdate, goto(UPDATE_CHAIN))],
  });
}

/** Changes the elements of the domain name set. Any thread may have one. */
export class DomainSet {
  readonly #sender: LoopbackSender;
  readonly #payload = Buffer.alloc(60);

  constructor(openSender: (mark: number, port: number) => LoopbackSender, marks: MarkBits) {
    this.#sender = openSender(markOf(marks), PORT);
  }

  /**
   * Makes an element expire after `lifetimeMs`, rounded up to one of {@link TIMEOUTS_MS}, even if it would have lasted
   * longer. A lifetime of 0 deletes it. Returns the reason if the kernel did not take the change.
   */
  write(element: Element, lifetimeMs: number): string | undefined {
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
    // The rule drops the datagram once it has changed the set.
    return error === "EPERM" ? undefined : error || "the set is missing or full";
  }

  close(): void {
    this.#sender.close();
  }
}

/** Reads the elements of the domain name sets, with their remaining times. Throws a NetlinkError. */
export function readDomainSets(nft: Pick<NftConnection, "timeoutSets">): ExpiringElement[] {
  return (["ip", "ip6"] as const)
    .flatMap((family) => [TABLE_NAME, standbyName(TABLE_NAME)].flatMap((table) => nft.timeoutSets(family, table)))
    .flatMap(({ expiring = [], name }) => (name === DOMAIN_SET ? expiring : []))
    .map(({ element, timeoutMs }) => ({
      element: element.replace(/^0x(\w+) \. 0x/, "$1").replaceAll(" . ", " "),
      timeoutMs,
    }));
}
