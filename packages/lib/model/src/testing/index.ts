export { formatValue } from "../v1/json.ts";
export type { HostEndpointKey } from "../v1/key.ts";
export { V1_VALUE_SCHEMAS } from "../v1/value.ts";
export type { PodSpec, PodStatus } from "../v3/kubernetes-core.ts";
export type { NetworkPolicySpec } from "../v3/policy.ts";
export { leafPaths, randomRule, randomSpec, randomV1Rule } from "./random-policy.ts";
export { type Vocabulary, withIcmp } from "./vocabulary.ts";
export { DATASTORE_KINDS } from "./datastore-kinds.ts";
