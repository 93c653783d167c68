import { unreachable } from "@bulrush/base";
import { containsAddress, type Family, parseAddress, parseCidr } from "@bulrush/ip";
import { CT_STATE, type Literal, type Operand, type Right, type Statement, type TableState } from "@bulrush/nftables";
import { protocolLiteral } from "../features/policy/render/rule/protocol.ts";
import { SetContents } from "./set-contents.ts";

/** The fields of a flow's first packet that rules can match on. */
export interface FirstPacket {
  readonly family: Family;
  /**
   * Input interface name, or "" for a packet from the host. Likewise, `outInterface` is "" for a packet to the host.
   */
  readonly inInterface: string;
  readonly outInterface: string;
  /** Source IP address. The source and destination addresses are in canonical text form. */
  readonly source: string;
  readonly destination: string;
  /** IP protocol number. */
  readonly protocol: number;
  /** Source port. Ports are `undefined` if they are unknown or the protocol has none. */
  readonly sourcePort: number | undefined;
  readonly destinationPort: number | undefined;
  /** The flow's conntrack status bits (IPS_*). */
  readonly status: number;
  /** The ICMP or ICMPv6 type and code. If absent, rules that match on them have an unknown outcome. */
  readonly icmp?: { readonly type: number; readonly code: number } | undefined;
  /** Returns true for an address of this host. If absent, rules that match on address types have an unknown outcome. */
  readonly isLocal?: (address: string) => boolean;
  /**
   * Returns true if the source has resolved the destination for a list of domain names. If absent, it always has.
   */
  readonly isResolved?: (listId: string) => boolean;
  /** The destination port before DNAT. Defaults to `destinationPort`. */
  readonly originalPort?: number | undefined;
}

/** The verdict for a packet. `unknown` means that a rule depends on information that the evaluator lacks. */
export type Outcome = "accept" | "drop" | "unknown";

/** The verdict for a packet. The other fields describe the rule that dropped it. */
export interface Trace {
  readonly outcome: Outcome;
  /** The comment of the rule, or of the nearest rule that jumped to it. */
  readonly comment?: string | undefined;
  /** The prefix of the last matching NFLOG rule. */
  readonly logPrefix?: string | undefined;
  /** The verdict map lookup in the innermost chain that has one, among the chains that led to the rule. */
  readonly dispatch?: { readonly map: string; readonly key: string } | undefined;
}

type Match = boolean | "unknown";
/** The value of a rule operand, or `undefined` if unknown. */
type Value = Literal | undefined;
/** The result of evaluating a chain. `end` means that evaluation hit a return or passed the last rule. */
type ChainResult = Outcome | "end";

/** Maximum chain jump depth. The kernel rejects loops, so this limit only guards against a bug in the renderer. */
const MAX_DEPTH = 32;
/** From RFC 9293, section 3.1. */
const TCP = { protocol: 6, flagsOffset: 13, syn: 0x02 } as const;

/** A packet under evaluation, its current mark and priority, and the fields of its {@link Trace} so far. */
interface Walk {
  readonly packet: FirstPacket;
  mark: number;
  priority: number;
  comment?: Trace["comment"];
  logPrefix?: Trace["logPrefix"];
  dispatch?: Trace["dispatch"];
}

/**
 * Evaluates a flow's first packet against an nftables table in user space, traversing the rules as the kernel does.
 * Rate and connection limits are assumed not to be reached, so only policy decides. The outcome is `unknown` if a rule
 * depends on a packet field that is not available.
 */
export class PacketEvaluator {
  readonly #table: TableState;
  readonly #sets: SetContents;

  /** Creates a packet evaluator for an nftables table. The table must not change while the evaluator is in use. */
  constructor(table: TableState) {
    this.#table = table;
    this.#sets = new SetContents(table.sets);
  }

  /**
   * Evaluates the packet against the named base chains in order. Each entry can override the packet that its chain
   * sees. A missing base chain accepts all packets. The mark and priority carry over between chains.
   */
  evaluate(packet: FirstPacket, baseChains: readonly (readonly [name: string, packet?: FirstPacket])[]): Outcome {
    return this.trace(packet, baseChains).outcome;
  }

  /** Like {@link evaluate}, but also describes the rule that dropped the packet. */
  trace(packet: FirstPacket, baseChains: readonly (readonly [name: string, packet?: FirstPacket])[]): Trace {
    let mark = 0;
    let priority = 0;
    for (const [name, override] of baseChains) {
      if (!this.#table.chains.has(name)) continue;
      const walk: Walk = { packet: override ?? packet, mark, priority };
      const result = this.#walkChain(name, walk, 0);
      if (result === "drop" || result === "unknown")
        return { outcome: result, comment: walk.comment, logPrefix: walk.logPrefix, dispatch: walk.dispatch };
      ({ mark, priority } = walk);
    }
    return { outcome: "accept" };
  }

  #walkChain(name: string, walk: Walk, depth: number): ChainResult {
    const chain = this.#table.chains.get(name);
    if (chain === undefined || depth > MAX_DEPTH) return "unknown";
    const { dispatch } = walk;
    for (const { comment, statements } of chain.rules) {
      const result = this.#walkRule(statements, walk, depth);
      if (result === "return") break;
      if (result === "next") continue;
      walk.comment ??= comment;
      return result;
    }
    walk.dispatch = dispatch;
    return "end";
  }

  #walkRule(statements: readonly Statement[], walk: Walk, depth: number): ChainResult | "next" | "return" {
    for (const statement of statements) {
      switch (statement.kind) {
        case "match": {
          const isMatch = this.#matches(statement, walk);
          if (isMatch === "unknown") return "unknown";
          if (!isMatch) return "next";
          break;
        }
        case "limit":
        case "connlimit":
          if (statement.over) return "next";
          break;
        case "set-mark":
          if (statement.of === undefined) walk.mark = ((walk.mark & ~statement.mask) | statement.value) >>> 0;
          break;
        case "reject":
          return "drop";
        case "vmap": {
          const key = this.#value(statement.key, walk);
          if (key === undefined) return "unknown";
          walk.dispatch = { map: statement.map, key: String(key) };
          const verdict = this.#table.maps.get(statement.map)?.elements.get(String(key));
          if (verdict !== undefined) return this.#follow(verdict, walk, depth);
          break;
        }
        case "verdict":
          return this.#follow(statement.verdict, walk, depth);
        case "nflog":
          walk.logPrefix = statement.prefix;
          break;
        case "set-priority":
          walk.priority = statement.value;
          break;
        case "counter":
        case "log":
        case "notrack":
        case "update-set":
        case "set-dscp":
          // These statements change neither the verdict nor any packet field that the evaluator tracks.
          break;
        case "nat":
        case "masquerade":
        case "queue":
        case "restore-destination":
        case "set-reset-flag":
        case "xt-udp":
          // The packet evaluator does not simulate NAT, queues or iptables extensions, so the verdict is unknown.
          return "unknown";
        default:
          return unreachable(statement);
      }
    }
    return "next";
  }

  #follow(
    verdict: Extract<Statement, { kind: "verdict" }>["verdict"],
    walk: Walk,
    depth: number,
  ): ChainResult | "next" | "return" {
    switch (verdict.kind) {
      case "accept":
      case "drop":
        return verdict.kind;
      case "return":
        return "return";
      case "continue":
        return "next";
      case "goto": {
        const result = this.#walkChain(verdict.chain, walk, depth + 1);
        return result === "end" ? "return" : result;
      }
      case "jump": {
        const result = this.#walkChain(verdict.chain, walk, depth + 1);
        return result === "end" ? "next" : result;
      }
    }
  }

  #matches({ left, op, right }: Extract<Statement, { kind: "match" }>, walk: Walk): Match {
    const value = this.#value(left, walk);
    if (value === undefined) return "unknown";
    // A translated packet is assumed to go to a Service, whose address is never open toward itself.
    if (op === "!=" && right.kind === "set" && this.#table.sets.get(right.name)?.timeout) return true;
    const isMatch = this.#compare(value, right, walk.packet);
    if (isMatch === "unknown") return "unknown";
    return op === "==" ? isMatch : !isMatch;
  }

  #value(operand: Operand, { mark, packet, priority }: Walk): Value {
    switch (operand.kind) {
      case "payload":
        return payloadOf(operand.field, packet);
      case "meta":
        return {
          mark,
          iif: undefined,
          oif: undefined,
          length: undefined,
          iifname: packet.inInterface,
          oifname: packet.outInterface,
          l4proto: protocolLiteral({ number: packet.protocol }),
          nfproto: undefined,
          iiftype: undefined,
          skuid: undefined,
          priority,
        }[operand.key];
      case "ct":
        if (operand.key === "state") return CT_STATE.new;
        if (operand.key === "status") return packet.status;
        if (operand.key === "direction") return "original";
        if (operand.key === "original proto-dst") return packet.originalPort ?? packet.destinationPort;
        // A connection starts without a conntrack mark.
        return operand.key === "mark" ? 0 : packet.destination;
      case "raw":
        // The first packet of a TCP connection is a SYN.
        return packet.protocol === TCP.protocol && operand.offset === TCP.flagsOffset ? TCP.syn : undefined;
      case "constant":
        return operand.value.toString(16).padStart(8, "0");
      case "concat": {
        const parts = operand.parts.map((part) => this.#value(part, { mark, packet, priority }));
        return parts.includes(undefined) ? undefined : parts.join(" . ");
      }
      case "fib": {
        if (operand.result !== "type" || operand.flags.length !== 1) return undefined;
        const isLocal = packet.isLocal?.(operand.flags[0] === "saddr" ? packet.source : packet.destination);
        if (isLocal === undefined) return undefined;
        return isLocal ? "local" : "unicast";
      }
      default:
        return unreachable(operand);
    }
  }

  #compare(value: Literal, right: Right, packet: FirstPacket): Match {
    switch (right.kind) {
      case "value":
        return String(value) === String(right.value);
      case "masked":
        return (Number(value) & right.mask) >>> 0 === right.value >>> 0;
      case "prefix":
        return String(value).startsWith(right.prefix);
      case "range":
        return Number(value) >= right.first && Number(value) <= right.last;
      case "anonymous":
        return right.elements.some((element) =>
          typeof element === "object"
            ? Number(value) >= element.first && Number(value) <= element.last
            : String(element) === String(value),
        );
      case "cidr": {
        const cidr = parseCidr(right.cidr);
        const address = parseAddress(String(value));
        return cidr === undefined || address === undefined ? "unknown" : containsAddress(cidr, address);
      }
      case "set":
        // The elements of a set with timeouts are learned from DNS, and are not part of the table's state.
        if (this.#table.sets.get(right.name)?.timeout)
          return packet.isResolved?.(String(value).split(" . ", 2).join("")) ?? true;
        return this.#sets.has(right.name, String(value)) ?? "unknown";
    }
  }
}

function payloadOf(field: Extract<Operand, { kind: "payload" }>["field"], packet: FirstPacket): Literal | undefined {
  switch (field) {
    case "ip saddr":
    case "ip6 saddr":
      return packet.source;
    case "ip daddr":
    case "ip6 daddr":
      return packet.destination;
    case "th sport":
      return packet.sourcePort;
    case "th dport":
      return packet.destinationPort;
    case "icmp type":
    case "icmpv6 type":
      return packet.icmp?.type;
    case "icmp type-code":
      return packet.icmp && packet.icmp.type * 256 + packet.icmp.code;
    case "ether saddr":
    case "ether daddr":
    case "ether type":
    case "icmpv6 taddr":
    case "arp operation":
    case "arp saddr ip":
      return undefined;
    default:
      return unreachable(field);
  }
}
