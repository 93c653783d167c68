export { compatibilityWarnings } from "./lint/checks/compatibility.ts";
export { overlapMessage, overlappingPools, poolCidr } from "./lint/checks/pools.ts";
export type { StoredObjects } from "./lint/inventory.ts";
export { lint } from "./lint/lint.ts";
export { ALL_WARNING_CODES } from "./lint/warning.ts";
