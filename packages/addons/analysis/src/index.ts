export { isAllTraffic, samplePacket, type Traffic, trafficText } from "./classes/traffic-set.ts";
export { CONNECTIVITY_LIMITS, computeConnectivity } from "./connectivity/compute-connectivity.ts";
export type {
  PermittedConnection,
  Connectivity,
  ConnectivityOptions,
  Listing,
  Peer,
} from "./connectivity/connectivity.ts";
export { networkPeer } from "./connectivity/peers.ts";
