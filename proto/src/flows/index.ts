/** The entry point `@bulrush/proto/flows`. The schemas are in `@bulrush/proto/admin`, so that agents need not load them. */
export { coverageText, MIN_COVERAGE_PERCENT, recordWarnings, whyIncomplete } from "./coverage.ts";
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
  ROUTINE_DROPS,
} from "./flows.ts";
export { decidingFlow, hasReply, isFixed, outcomeOf, stagedDenial } from "./outcome.ts";
export { BUCKET_MS, floorTo, MAX_REPEAT_DELAY_MS } from "./buckets.ts";
export type {
  DenialChange,
  FlowCoverage,
  FlowDecision,
  FlowDenial,
  FlowGap,
  FlowPeer,
  FlowQuery,
  FlowRecord,
  FlowUpload,
  RecordedFlow,
  RepeatedFlow,
  UploadedFlow,
  UploadReceipt,
} from "./schemas.ts";
export {
  connectionKey,
  identifyingLabels,
  isOwnNode,
  isIdentityLabel,
  isStableLabel,
  labelVariants,
  networkOf,
  REVISION,
  SERIAL,
  stableLabels,
  workloadIdentity,
} from "./identity.ts";
