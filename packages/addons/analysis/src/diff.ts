/** The analyses that consider peers outside the input. They use `convert`, which does not run in a browser. */
export { withPossiblePeers } from "./connectivity/possible-peers.ts";
export { compareStates } from "./diff/compare.ts";
export type { Comparison, FlowChange, SideChange } from "./diff/comparison.ts";
export type { Input } from "./peers/cluster.ts";
export type { PartyMember } from "./peers/parties.ts";
