import type { BitwiseExpression } from "../expression/bitwise.ts";
import type { CmpExpression } from "../expression/cmp.ts";
import { CT_KEY } from "../expression/ct.ts";
import type { LookupExpression } from "../expression/lookup.ts";
import { META_KEY } from "../expression/meta.ts";
import type { PayloadExpression } from "../expression/payload.ts";
import type { RangeExpression } from "../expression/range.ts";
import type { Verdict } from "../statement.ts";
import { FAMILY_NUMBER } from "../wire/message-type.ts";
import {
  type FirewallRule,
  type FirewallChain,
  type Probe,
  PROBE_PORT,
  STATE_NEW,
  STATE_UNTRACKED,
  TCP_SYN,
  type XtExtension,
} from "./firewall-chain.ts";
import { xtMatches } from "./xt-match.ts";

/** The result of one expression: a verdict, whether the rule continues, or undefined if that is not known. */
type Step = Verdict | boolean | undefined;

const ACCEPT: Verdict = { kind: "accept" };
const DROP: Verdict = { kind: "drop" };
/** Marks a register or header byte whose value is not known. */
const UNKNOWN = -1;
const TCP = 6;
const UDP = 17;
/** Constants from linux/netfilter/nf_tables.h: enum nft_meta_keys. */
const META = { protocol: 1, iif: 4, oif: 5 } as const;
const IFNAMSIZ = 16;

/** Evaluates rules against a probe packet as the nftables virtual machine would, tracking unknown values. */
export class RuleEvaluator {
  readonly #chain: FirewallChain;
  readonly #probe: Probe;
  readonly #registers = new Int16Array(64 + IFNAMSIZ);
  readonly #network = new Int16Array(40).fill(UNKNOWN);
  readonly #transport = new Int16Array(20).fill(UNKNOWN);
  readonly #meta: ReadonlyMap<number, ArrayLike<number>>;
  /** True if an earlier rule may have set the packet mark or connection mark. */
  #mayBeMarked = false;
  #ruleReadsMark = false;

  constructor(chain: FirewallChain, probe: Probe) {
    this.#chain = chain;
    this.#probe = probe;
    const { family, from, to, udpPort } = probe;
    const protocol = udpPort === undefined ? TCP : UDP;
    this.#network[family === 4 ? 9 : 6] = protocol;
    this.#network.set([...from.address, ...to.address], family === 4 ? 12 : 8);
    this.#transport.set([PROBE_PORT, udpPort ?? PROBE_PORT].flatMap((port) => [port >> 8, port & 255]));
    if (protocol === TCP) this.#transport[13] = TCP_SYN;
    this.#meta = new Map<number, ArrayLike<number>>([
      [META.protocol, family === 4 ? [0x08, 0x00] : [0x86, 0xdd]],
      [META.iif, word(from.device.index)],
      [META.oif, word(to.device.index)],
      [META_KEY.iifname, Buffer.concat([Buffer.from(from.device.name)], IFNAMSIZ)],
      [META_KEY.oifname, Buffer.concat([Buffer.from(to.device.name)], IFNAMSIZ)],
      [META_KEY.nfproto, [FAMILY_NUMBER[family === 4 ? "ip" : "ip6"]]],
      [META_KEY.l4proto, [protocol]],
    ]);
  }

  /**
   * Evaluates a firewall rule against the sample packet. Returns the rule's verdict and whether the rule is certain to
   * match, or undefined if the rule has no effect on the packet.
   */
  evaluate(rule: FirewallRule): { readonly verdict: Verdict; readonly certain: boolean } | undefined {
    this.#ruleReadsMark = false;
    let certain = true;
    for (const expression of rule) {
      const step = this.#step(expression);
      if (step === false) return undefined;
      if (step === undefined) certain = false;
      // A drop rule that matches on a mark never counts as a certain drop. It only enforces the decision of the program
      // that sets the mark, such as the NetworkPolicy controller of k3s.
      else if (step !== true)
        return { verdict: step, certain: certain && !(step.kind === "drop" && this.#ruleReadsMark) };
    }
    return undefined;
  }

  #step(expression: FirewallRule[number]): Step {
    switch (expression.name) {
      case "meta":
      case "ct":
        if (expression.direction === "load")
          return this.#store(expression.register, this.#loadMetadata(expression.name, expression.key));
        this.#mayBeMarked = true;
        return true;
      case "payload":
        return this.#payload(expression);
      case "bitwise":
        return this.#bitwise(expression);
      case "cmp":
        return this.#compare(expression);
      case "range":
        return this.#range(expression);
      case "lookup":
        return this.#lookup(expression);
      case "immediate":
        return expression.data instanceof Uint8Array
          ? this.#store(expression.dreg, expression.data)
          : (expression.data ?? ACCEPT);
      case "match":
        if (expression.extension.endsWith("mark") && this.#mark() === undefined) return undefined;
        return xtMatches(expression, this.#probe);
      case "target":
        return this.#target(expression);
      default:
        return this.#evaluateByName(expression.name === "unknown" ? expression.kernelName : expression.name);
    }
  }

  #evaluateByName(name: string): Step {
    if (name === "counter" || name === "log") return true;
    if (name === "reject") return DROP;
    if (name === "queue") return ACCEPT;
    this.#registers.fill(UNKNOWN);
    return undefined;
  }

  #target({ extension }: XtExtension): Step {
    if (extension === "REJECT") return DROP;
    if (extension === "NFQUEUE") return ACCEPT;
    this.#mayBeMarked ||= extension.endsWith("MARK");
    return true;
  }

  #loadMetadata(source: "meta" | "ct", key: number): ArrayLike<number> | undefined {
    if (source === "meta") return key === META_KEY.mark ? this.#mark() : this.#meta.get(key);
    if (key === CT_KEY.mark) return this.#mark();
    if (key === CT_KEY.state) return [this.#probe.udpPort === undefined ? STATE_NEW : STATE_UNTRACKED];
    return key === CT_KEY.status || key === CT_KEY.direction ? [0] : undefined;
  }

  #mark(): ArrayLike<number> | undefined {
    this.#ruleReadsMark = true;
    return this.#mayBeMarked ? undefined : [0];
  }

  #payload({ direction, base, offset, length, register }: PayloadExpression): Step {
    if (direction === "write") return true;
    const header = base === "network" ? this.#network : base === "transport" ? this.#transport : undefined;
    const value = header?.subarray(offset, offset + length);
    return this.#store(register, value?.length === length ? value : undefined);
  }

  #bitwise({ op, sreg, dreg, mask, xor }: BitwiseExpression): Step {
    const value = op === 0 ? this.#load(sreg, mask.length) : undefined;
    return this.#store(
      dreg,
      value?.map((byte, i) => (byte & (mask[i] ?? 0)) ^ (xor[i] ?? 0)),
    );
  }

  #compare({ sreg, op, data }: CmpExpression): Step {
    const value = this.#load(sreg, data.length);
    if (value === undefined) return undefined;
    const order = Buffer.compare(value, data);
    return { eq: order === 0, neq: order !== 0, lt: order < 0, lte: order <= 0, gt: order > 0, gte: order >= 0 }[op];
  }

  #range({ sreg, op, from, to }: RangeExpression): Step {
    const value = this.#load(sreg, from.length);
    if (value === undefined) return undefined;
    return (Buffer.compare(value, from) >= 0 && Buffer.compare(value, to) <= 0) === (op === "eq");
  }

  #lookup({ set, sreg, map, inverted }: LookupExpression): Step {
    const element = this.#chain.lookup(set, (bytes) => this.#load(sreg, bytes));
    if (element === "unknown") return map ? ACCEPT : undefined;
    if (element === "absent") return inverted;
    return map ? (element.verdict ?? this.#evaluateByName("data map")) : !inverted;
  }

  #store(register: number, value: ArrayLike<number> | undefined): true {
    const start = offsetOf(register);
    if (value === undefined) this.#registers.fill(UNKNOWN, start);
    // The kernel pads a value with zeros to a multiple of four bytes.
    else this.#registers.fill(0, start, start + Math.ceil(value.length / 4) * 4).set(value, start);
    return true;
  }

  #load(register: number, bytes: number): Uint8Array | undefined {
    const value = this.#registers.subarray(offsetOf(register), offsetOf(register) + bytes);
    return value.includes(UNKNOWN) ? undefined : new Uint8Array(value);
  }
}

/**
 * Returns the byte offset of an nftables register. Registers 1 to 4 hold 16 bytes each. Registers 8 and up address the
 * same memory in 4-byte words.
 */
function offsetOf(register: number): number {
  return register < 8 ? (register - 1) * 16 : (register - 8) * 4;
}

function word(value: number): Uint8Array {
  return new Uint8Array(Uint32Array.of(value).buffer);
}
