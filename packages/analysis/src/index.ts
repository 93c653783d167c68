export { AddressTraits } from "./classes/address-traits.ts";
export { classifyEndpoints, type Endpoint, type EndpointVersions } from "./classes/endpoint-classes.ts";
export { classifyExternal, type ExternalClass } from "./classes/external-addresses.ts";
export { allRules, chainRules, type PolicyChain } from "./classes/policy-chain.ts";
export { TrafficClassifier } from "./classes/traffic-classes.ts";
export {
  isAllTraffic,
  samplePacket,
  type Traffic,
  trafficText,
  unionOf,
} from "./classes/traffic-set.ts";
export { CONNECTIVITY_LIMITS, computeConnectivity } from "./connectivity/compute-connectivity.ts";
export type { Connection, Connectivity, ConnectivityOptions, Peer } from "./connectivity/connectivity.ts";
export { networkPeer, networkPeers } from "./connectivity/peers.ts";
