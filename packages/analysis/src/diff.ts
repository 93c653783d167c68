export { compareStates } from "./diff/compare.ts";
export type { Comparison, FlowChange, SideChange } from "./diff/comparison.ts";
export type { Input } from "./peers/cluster.ts";
export type { Member } from "./peers/parties.ts";
