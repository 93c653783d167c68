/** The entry point `@bulrush/proto/flows`. The schemas are in `@bulrush/proto/admin`, so that agents need not load them. */
export { coverageText, MIN_COVERAGE_PERCENT, whyIncomplete } from "./coverage.ts";
export {
  addFlows,
  type Connection,
  connectionsOf,
  DEFAULT_FLOW_LIMIT,
  endName,
  endsOf,
  flowKey,
  isRoutineDrop,
  lastingLabels,
  localEnd,
  matchesQuery,
  peerKey,
  peerName,
} from "./flows.ts";
export type {
  FlowCoverage,
  FlowDecision,
  FlowGap,
  FlowPeer,
  FlowQuery,
  FlowRecord,
  FlowUpload,
  RecordedFlow,
  UploadedFlow,
} from "./schemas.ts";
export {
  connectionKey,
  identifyingLabels,
  isStableLabel,
  labelVariants,
  networkOf,
  REVISION,
  SERIAL,
  stableLabels,
  workloadIdentity,
} from "./identity.ts";
