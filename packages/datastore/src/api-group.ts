/** The entry point `@bulrush/datastore/api-group`: which of Calico's two API groups a Kubernetes cluster uses. */
export { otherGroup, SET_GROUP_REMEDY } from "./drivers/kubernetes/api-group/choose-group.ts";
export {
  detectApiGroup,
  type GroupChoice,
  MIGRATED_BY,
  storesPolicies,
} from "./drivers/kubernetes/api-group/detect-group.ts";
export { ENFORCED_KINDS, notEnforcedMessage, unusedGroup } from "./drivers/kubernetes/api-group/unused-group.ts";
