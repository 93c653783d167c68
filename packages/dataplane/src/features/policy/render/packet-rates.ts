import type { Direction } from "@bulrush/model";
import type { ChainState, Verdict, VerdictMapState } from "@bulrush/nftables";
import { chain, commented, layered, rule } from "./layer.ts";
import { dropAs } from "./named-drop.ts";
import { packetRateChain } from "./names.ts";
import type { PacketRate } from "./qos-rules.ts";
import { meta } from "./statements.ts";
import { CHAIN } from "./topology.ts";

const LAYER = "filter";

/** Names of the verdict maps from workload interfaces to their rate limit chains. */
const MAPS: Readonly<Record<Direction, string>> = {
  ingress: layered(LAYER, "cali-to-wl-rate"),
  egress: layered(LAYER, "cali-from-wl-rate"),
};

/** Renders a workload's packet rate limit. A separate chain preserves the limiter's state when policy changes. */
export function renderPacketRate(interfaceName: string, direction: Direction, rate: PacketRate): ChainState {
  return chain(LAYER, packetRateChain(direction, interfaceName), [
    commented(
      "Packet rate limit",
      { kind: "limit", rate: rate.perSecond, unit: "second", burst: rate.burst, over: true },
      ...dropAs("packet-rate-limit"),
    ),
  ]);
}

/**
 * Renders `cali-packet-rate`, which applies the rate limits of both the source and the destination workload. It runs
 * before policy, because the first endpoint chain accepts established flows and the second would never see them.
 */
export function packetRateDispatch(interfaces: Readonly<Record<Direction, Iterable<string>>>): {
  readonly chain: ChainState;
  readonly maps: readonly VerdictMapState[];
} {
  const map = (direction: Direction): VerdictMapState => {
    const elements = new Map<string, Verdict>();
    for (const name of interfaces[direction])
      elements.set(name, { kind: "jump", chain: layered(LAYER, packetRateChain(direction, name)) });
    return { name: MAPS[direction], key: "ifname", elements };
  };
  return {
    chain: chain(LAYER, CHAIN.packetRate, [
      rule({ kind: "vmap", key: meta("iifname"), map: MAPS.egress }),
      rule({ kind: "vmap", key: meta("oifname"), map: MAPS.ingress }),
    ]),
    maps: [map("egress"), map("ingress")],
  };
}
