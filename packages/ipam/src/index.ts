export { reconcileTunnelAddresses, type TunnelAddressResult } from "./reconcile-node.ts";
export { takeOverAddress } from "./take-over-address.ts";
export { publishWireguardKey } from "./wireguard-key.ts";
