export { type Contents, type View, entriesOf } from "./brute-force/contents.ts";
export { Coverage, POLICY_COVERAGE } from "./brute-force/coverage.ts";
export { mustCidr } from "./brute-force/items.ts";
export { hasType, orderedTiers, policiesFor } from "./brute-force/policies.ts";
export { HOSTS, V4, V6 } from "./brute-force/random-endpoint.ts";
export { PORT_NUMBERS } from "./brute-force/random-rule.ts";
export { actionOf, ipVersionOf, sideOf, withSetDomains } from "./brute-force/rules.ts";
export { type Sequence, randomContents, randomSequence } from "./brute-force/sequence.ts";
export { type SetSpec, netsOf, nodeMembers, portMembers, serviceNets, servicePorts } from "./brute-force/sets.ts";
export { shrink } from "./brute-force/shrink.ts";
export {
  hostEndpoint,
  labelMap,
  networkSet,
  policy,
  profileLabels,
  profileRules,
  slice,
  tier,
  workload,
} from "./fixtures.ts";
export { type KV, GraphHarness, type State, update } from "./harness.ts";
export { randomDataplaneRule } from "./random-dataplane-rule.ts";
export { DEFAULT_CALC_CONFIG } from "../graph/config.ts";
export { actualState } from "./brute-force/actual-state.ts";
export { parametersOf } from "./brute-force/passthrough.ts";
