/** The entry point `@bulrush/analysis/suggest`, which drafts policies from recorded flows. */
export { suggestPolicies } from "./suggest/suggest.ts";
export type { KnownState } from "./suggest/surroundings.ts";
