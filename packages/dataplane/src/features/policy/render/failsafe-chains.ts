import { type Family, parseCidr } from "@bulrush/ip";
import { type Direction, LINK_LOCAL_TYPES } from "@bulrush/model";
import type { ChainState, Statement } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import type { FailsafePort } from "@bulrush/config";
import { chain, commented, type Layer, type RecheckLayer, rule } from "./layer.ts";
import { DIRECTIONS } from "./names.ts";
import { type PacketFields, packetFields, viewOf } from "./packet-fields.ts";
import { ACCEPT, COUNTER, equals, icmpv6Types, inNet, meta, setMark, type Side, verdict } from "./statements.ts";
import { CHAIN } from "./topology.ts";

/** The kinds of host policy that spare the failsafe ports. */
type GuardedKind = "untracked" | "pre-dnat" | "host";

/** Renders the chains that keep failsafe ports open regardless of host endpoint policy, so the host stays reachable. */
export function failsafeChains(layer: Layer, config: DataplaneConfig, family: Family): ChainState[] {
  return DIRECTIONS.map((direction) => {
    const ports = failsafePorts(direction, layer === "raw", config, packetFields("headers", family));
    const rules = ports.map((matches) => rule(...matches, COUNTER, verdict(ACCEPT)));
    if (family === 6)
      rules.unshift(commented("Neighbor discovery", ...icmpv6Types(LINK_LOCAL_TYPES), COUNTER, verdict(ACCEPT)));
    return chain(layer, failsafeChainName(direction), rules);
  });
}

/** Renders the recheck's form of {@link failsafeChains}, which sets the scratch0 mark. */
export function recheckFailsafeChains(layer: RecheckLayer, config: DataplaneConfig, family: Family): ChainState[] {
  return (["untracked", "pre-dnat", "host"] as const).flatMap((kind) =>
    DIRECTIONS.map((direction) => {
      const fields = packetFields(viewOf(layer, kind !== "host"), family);
      const ports = failsafePorts(direction, kind === "untracked", config, fields);
      const rules = ports.map((matches) => rule(...matches, setMark(config.marks.scratch0)));
      return chain(layer, failsafeChainName(direction, kind), rules);
    }),
  );
}

/** Returns a failsafe chain's name without the layer's prefix. Only the recheck's layers have one for each `kind`. */
export function failsafeChainName(direction: Direction, kind?: GuardedKind): string {
  const name = direction === "ingress" ? CHAIN.failsafeIn : CHAIN.failsafeOut;
  return kind === undefined ? name : `${name}-${kind}`;
}

/** Returns the matches for each failsafe port. Untracked policy precedes conntrack, so replies need their own. */
function failsafePorts(
  direction: Direction,
  isUntracked: boolean,
  config: DataplaneConfig,
  fields: PacketFields,
): Statement[][] {
  const { FailsafeInboundHostPorts: inbound, FailsafeOutboundHostPorts: outbound } = config;
  const [own, other] = direction === "ingress" ? [inbound, outbound] : [outbound, inbound];
  const peerSide = direction === "ingress" ? "src" : "dst";
  const replies = isUntracked ? matchPorts(other, "src", peerSide, fields) : [];
  return [...matchPorts(own, "dst", peerSide, fields), ...replies];
}

function matchPorts(
  ports: readonly FailsafePort[],
  portSide: Side,
  peerSide: Side,
  fields: PacketFields,
): Statement[][] {
  return ports
    .filter(({ net }) => net === undefined || parseCidr(net)?.family === fields.family)
    .map(({ net, port, protocol }) => [
      equals(meta("l4proto"), protocol),
      ...(net === undefined ? [] : [inNet(fields.address[peerSide], net)]),
      equals(fields.port[portSide], port),
    ]);
}
