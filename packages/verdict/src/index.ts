export { FlowError } from "./errors.ts";
export { decidedBy } from "./flow/decided-by.ts";
export { inCurrentNotation, ruleLabel, ruleLabelIn } from "./flow/rule-label.ts";
export { isKubernetesPolicy, policyName } from "./flow/policy-name.ts";
export { evaluateWorkload, explainFlow } from "./flow/explain-flow.ts";
export { isDomainName, type KnownEnds, knownEnds } from "./flow/known-ends.ts";
export { type FlowText, parseFlow } from "./flow/parse-flow.ts";
export { type FlowTargets, Services } from "./service/services.ts";
export { Explainer } from "./flow/explainer.ts";
export type {
  Evidence,
  ExplainStep,
  Flow,
  FlowEnd,
  FlowVerdict,
  HostVerdict,
  Outcome,
  SideVerdict,
} from "./flow/flow.ts";
export { kubectlTargets, qualifiedEnd } from "./flow/kubectl-names.ts";
export { nodeEndsText } from "./flow/node-ends-text.ts";
export { isHostToItself, podsOfFlow } from "./flow/packet.ts";
export { ruleListOf } from "./flow/flow.ts";
export { builtInDrop, builtInMatches, dropSettingsKey } from "./flow/built-in.ts";
export { hostEndpointNode, hostEndpointsOf, isNodeAddress, type ResolvedEnd } from "./flow/host-endpoints.ts";
export { evaluateHosts } from "./flow/host-path.ts";
export { type MatchContext, matchRule } from "./flow/match-rule.ts";
export { inNets, netList } from "./flow/net-list.ts";
export { sourceToRemotePod } from "./flow/node-source.ts";
export {
  type Packet,
  endAddresses,
  parseFlowProtocol,
  protocolNumber,
  protocolText,
  resolveFlow,
} from "./flow/packet.ts";
export { isAssumedSlice, type SelectablePod, selectedSlices, StoredServices } from "./service/selected-slices.ts";
export { podOwner } from "./flow/pod-owner.ts";
export { allowingRule } from "./flow/missing-rule.ts";
export { NAMESPACE_NAME_LABEL, podsText } from "./flow/selector-text.ts";
export { VERDICT_SETTINGS } from "./flow/node-settings.ts";
export { translations } from "./service/kube-proxy.ts";
