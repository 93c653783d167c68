import type { Family } from "@bulrush/ip";
import type { CtKey, Operand } from "@bulrush/nftables";
import { isRecheckLayer, type Layer } from "./layer.ts";
import { address, concat, ct, meta, port, type Side } from "./statements.ts";

/**
 * The operands from which rules read the addresses and ports of a connection's first packet. That packet has them in
 * its headers. For any later one, in either direction, conntrack has them. Equal operands are the same object.
 */
export interface PacketFields {
  readonly family: Family;
  /** True if the operands read the conntrack entry. */
  readonly isTracked: boolean;
  readonly address: Readonly<Record<Side, Operand>>;
  readonly port: Readonly<Record<Side, Operand>>;
  /** `addr . l4proto . port`, which is the key of named port and Service sets. */
  readonly addressAndPort: Readonly<Record<Side, Operand>>;
  /** The destination that the client asked for. */
  readonly beforeDnat: Endpoint;
}

interface Endpoint {
  readonly address: Operand;
  readonly port: Operand;
}

/**
 * - `headers`: the packet's own headers.
 * - `conn`: the source before SNAT and the destination after DNAT, as the filter chains see a first packet.
 * - `before-dnat`: both before NAT, as pre-DNAT and untracked policy see it.
 * - `mirror`: like `conn`, with the ends exchanged.
 */
export type View = "headers" | "conn" | "before-dnat" | "mirror";

/** Returns the view of a layer's policy. `isBeforeDnat` is set for pre-DNAT and untracked policy. */
export function viewOf(layer: Layer, isBeforeDnat: boolean): View {
  if (!isRecheckLayer(layer)) return "headers";
  return layer === "conn" && isBeforeDnat ? "before-dnat" : layer;
}

export function packetFields(view: View, family: Family): PacketFields {
  return FIELDS[family][view];
}

function createViews(family: Family): Record<View, PacketFields> {
  const tracked = (direction: "original" | "reply", side: Side): Endpoint => {
    const addressKey: CtKey = `${direction} ${family === 4 ? "ip" : "ip6"} ${side === "src" ? "saddr" : "daddr"}`;
    return { address: ct(addressKey), port: ct(`${direction} proto-${side}`) };
  };
  const header = (side: Side): Endpoint => ({ address: address(side, family), port: port(side) });
  const withPort = (end: Endpoint): Operand => concat(end.address, meta("l4proto"), end.port);
  const fields = (src: Endpoint, dst: Endpoint, beforeDnat: Endpoint): PacketFields => ({
    family,
    isTracked: src.address.kind === "ct",
    address: { src: src.address, dst: dst.address },
    port: { src: src.port, dst: dst.port },
    addressAndPort: { src: withPort(src), dst: withPort(dst) },
    beforeDnat,
  });
  const client = tracked("original", "src");
  const server = tracked("reply", "src");
  const requested = tracked("original", "dst");
  return {
    headers: fields(header("src"), header("dst"), requested),
    conn: fields(client, server, requested),
    "before-dnat": fields(client, requested, requested),
    mirror: fields(server, client, client),
  };
}

const FIELDS = { 4: createViews(4), 6: createViews(6) } as const;
