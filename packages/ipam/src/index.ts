export { reconcileTunnelAddresses, type TunnelAddressResult } from "./reconcile-node.ts";
export { publishWireguardKey } from "./wireguard-key.ts";
