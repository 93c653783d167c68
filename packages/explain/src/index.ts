export { FlowError } from "./errors.ts";
export { explainFlow } from "./flow/explain-flow.ts";
export { type KnownEnds, knownEnds } from "./flow/known-ends.ts";
export { type FlowText, parseFlow } from "./flow/parse-flow.ts";
export { targetsOf } from "./flow/service-backends.ts";
export { Explainer, type ExplainerOptions } from "./flow/explainer.ts";
export type {
  ExplainStep,
  Flow,
  FlowEnd,
  FlowVerdict,
  HostVerdict,
  Outcome,
  SideVerdict,
} from "./flow/flow.ts";
export { nodeEndsText } from "./flow/node-ends-text.ts";
export { podsOfFlow } from "./flow/packet.ts";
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
