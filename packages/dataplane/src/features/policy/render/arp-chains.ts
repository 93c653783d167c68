import type { ChainState } from "@bulrush/nftables";
import { chain, commented, layered, rule } from "./layer.ts";
import { dropAs } from "./named-drop.ts";
import { boundedName } from "./names.ts";
import { equals, match, meta, payload } from "./statements.ts";

/** Name of the dataplane's table in the `arp` family. */
export const ARP_TABLE = "calico-arp";

const LAYER = "filter";
const DISPATCH = "cali-arp-dispatch";

function arpChainName(interfaceName: string): string {
  return boundedName("cali-arp-", interfaceName);
}

/**
 * Renders the chain that drops ARP replies to a workload for its own addresses. Until the workload's route exists,
 * proxy ARP would send such replies, and the workload would detect an address conflict.
 */
export function arpChain(interfaceName: string, addresses: readonly string[]): ChainState {
  return chain(LAYER, arpChainName(interfaceName), [
    commented(
      "ARP reply for the address of the workload itself",
      equals(payload("arp operation"), "reply"),
      match(payload("arp saddr ip"), "==", { kind: "anonymous", elements: addresses }),
      ...dropAs("arp-self-reply"),
    ),
  ]);
}

/** The verdict map that leads from an output interface to its chain. */
export const ARP_DISPATCH: string = layered(LAYER, DISPATCH);

/** The base chain that dispatches the host's ARP packets by output interface. */
export const ARP_OUTPUT: ChainState = {
  name: layered(LAYER, "OUTPUT"),
  base: { type: "filter", hook: "output", priority: 0, policy: "accept" },
  rules: [rule({ kind: "vmap", key: meta("oifname"), map: ARP_DISPATCH })],
};
