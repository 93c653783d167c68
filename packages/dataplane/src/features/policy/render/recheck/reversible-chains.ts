/**
 * Conntrack records a connection in reverse if the first packet that it sees is the server's, as after a flush, or on a
 * host that did not track connections before. Such a connection must survive a denial of the recorded direction.
 *
 * For TCP, that can be any connection whose handshake conntrack has not seen. UDP has none, so it is a flow without NAT
 * whose source port does not exceed its destination port, from the moment at which its other end sends.
 */
import { type ChainState, CT_STATUS, type Statement } from "@bulrush/nftables";
import { layered, rule } from "../layer.ts";
import { packetFields } from "../packet-fields.ts";
import {
  COUNTER,
  goto,
  hasBits,
  inDirection,
  inSet,
  isProtocol,
  match,
  notInSet,
  RETURN,
  setMark,
  type Side,
  verdict,
} from "../statements.ts";
import type { RecheckInput } from "./path-chains.ts";
import { flowKey, LISTS, STATE } from "./sets.ts";
import { IS_TCP, OPENS } from "./tcp.ts";

/** Counts the packet if its connection may be reversed. If the other direction may stand in for it, sets the scratch0 mark. */
export const IF_REVERSIBLE: string = layered("conn", "cali-if-reversible");

/** Its first rule counts all such packets. The second counts those of TCP connections that the agent has not listed. */
export const REVERSIBLE_CHAIN: string = layered("conn", "cali-reversible");

const IS_UDP = isProtocol("udp");
const PORT_BITS = Array.from({ length: 16 }, (_, index) => 0x8000 >> index);

export function reversibleChains({ config, family }: RecheckInput): ChainState[] {
  const flow = flowKey(family);
  const isReversible = goto(REVERSIBLE_CHAIN);
  const stop = verdict(RETURN);
  const { port } = packetFields("conn", family);
  const hasBit = (side: Side, mask: number, isSet: boolean): Statement =>
    match(port[side], isSet ? "!=" : "==", { kind: "masked", mask, value: 0 });
  // Rules cannot compare two fields, so the highest bit in which the ports differ decides.
  const comparePorts = PORT_BITS.flatMap((bit) => [
    rule(IS_UDP, hasBit("src", bit, true), hasBit("dst", bit, false), stop),
    rule(IS_UDP, hasBit("src", bit, false), hasBit("dst", bit, true), isReversible),
  ]);
  const test = [
    rule(...OPENS, stop),
    rule(IS_TCP, inSet(flow, LISTS.pickedUp), isReversible),
    rule(IS_TCP, inSet(flow, STATE.reversible.name), isReversible),
    rule(IS_TCP, stop),
    rule(hasBits("status", CT_STATUS.snat + CT_STATUS.dnat), stop),
    ...comparePorts,
    rule(IS_UDP, isReversible),
  ];
  const mark = setMark(config.marks.scratch0);
  const count = [
    rule(COUNTER),
    rule(IS_TCP, notInSet(flow, LISTS.pickedUp), COUNTER),
    rule(IS_TCP, mark),
    rule(inDirection("reply"), mark),
    rule(IS_UDP, inSet(flow, STATE.reversible.name), mark),
  ];
  return [
    { name: IF_REVERSIBLE, rules: test },
    { name: REVERSIBLE_CHAIN, rules: count },
  ];
}
