import { pushAll } from "@bulrush/base";
import { type Family, parseCidr } from "@bulrush/ip";
import { LINK_LOCAL_TYPES } from "@bulrush/model";
import type { ChainState, RuleState, Statement } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import type { FailsafePort } from "@bulrush/config";
import { chain, commented, type Layer, rule } from "./layer.ts";
import { ACCEPT, address, COUNTER, equals, icmpv6Types, inNet, meta, port, type Side, verdict } from "./statements.ts";
import { CHAIN } from "./topology.ts";

/** Renders the chains that keep failsafe ports open regardless of host endpoint policy, so the host stays reachable. */
export function failsafeChains(layer: Layer, config: DataplaneConfig, family: Family): ChainState[] {
  const inbound = openPorts(config.FailsafeInboundHostPorts, "dst", "src", family);
  const outbound = openPorts(config.FailsafeOutboundHostPorts, "dst", "dst", family);
  if (family === 6)
    for (const rules of [inbound, outbound])
      rules.unshift(commented("Neighbor discovery", ...icmpv6Types(LINK_LOCAL_TYPES), COUNTER, verdict(ACCEPT)));
  if (layer === "raw") {
    // The raw layer runs before conntrack, so replies must be allowed explicitly, by source port.
    pushAll(inbound, openPorts(config.FailsafeOutboundHostPorts, "src", "src", family));
    pushAll(outbound, openPorts(config.FailsafeInboundHostPorts, "src", "dst", family));
  }
  return [chain(layer, CHAIN.failsafeIn, inbound), chain(layer, CHAIN.failsafeOut, outbound)];
}

function openPorts(ports: readonly FailsafePort[], portSide: Side, peerSide: Side, family: Family): RuleState[] {
  const rules: RuleState[] = [];
  for (const entry of ports) {
    const peer: Statement[] = [];
    if (entry.net !== undefined) {
      if (parseCidr(entry.net)?.family !== family) continue;
      peer.push(inNet(address(peerSide, family), entry.net));
    }
    rules.push(
      rule(
        equals(meta("l4proto"), entry.protocol),
        ...peer,
        equals(port(portSide), entry.port),
        COUNTER,
        verdict(ACCEPT),
      ),
    );
  }
  return rules;
}
