/** The entry point `@bulrush/verdict/history`, which names the addresses of recorded flows. */
export { AddressHistory } from "./address-history.ts";
export { workloadPeer } from "./workload-peer.ts";
