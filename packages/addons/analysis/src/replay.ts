/** The entry point `@bulrush/analysis/replay`, which evaluates recorded flows. */
export { type BrokenConnection, replayChange, type ReplayResult } from "./replay/change-replay.ts";
export { Replayer } from "./replay/replayer.ts";
export { withKnownDomains } from "./replay/known-domains.ts";
export { CLUSTER_DNS } from "./peers/cluster-dns.ts";
export { exampleDnsServer, exampleFlow } from "./replay/example-flows.ts";
