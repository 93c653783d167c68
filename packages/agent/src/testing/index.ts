/** The entry point `@bulrush/agent/testing`, with which tests upload flows and allocate addresses as the agent does. */
export { FlowUploader } from "../flows/flow-uploader.ts";
export { ManagerClient } from "../flows/manager-client.ts";
export { Spool } from "../flows/spool.ts";
export { reconcileTunnelAddresses, type TunnelAddressResult } from "../ipam/reconcile-node.ts";
export { publishWireguardKey } from "../ipam/wireguard-key.ts";
