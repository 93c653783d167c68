/** The entry point `@bulrush/analysis/suggest`, which drafts policies from recorded flows. */
export { isDraft } from "./suggest/applied-policies.ts";
export { type Draft, suggestPolicies } from "./suggest/suggest.ts";
export type { KnownState } from "./suggest/surroundings.ts";
export { readRegistrations, type Registration, REGISTRATION_KINDS } from "./repository/registrations.ts";
