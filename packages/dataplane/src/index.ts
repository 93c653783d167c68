export { type CleanupReporter, cleanKernel } from "./cleanup/clean-kernel.ts";
export { CNI_NETWORK_NAME } from "./cleanup/host-ports.ts";
export { type DataplaneConfig, dataplaneConfig } from "./config/dataplane-config.ts";
export { busiest, readRuleCounters, type RuleCounter } from "./features/policy/rule-counters.ts";
export type { DriftItem, DriftRepair, DriftReport } from "./api/drift-report.ts";
export { statusDirectory } from "./features/endpoint-status/status-files.ts";
export { DATAPLANE_ERROR_CODES, DataplaneError, type DataplaneErrorCode } from "./api/errors.ts";
export type { FlowBatch, FlowRecord } from "./api/flow-record.ts";
export type { EndpointReport, HostReport, StagedChange, StagedConnections, TierReport } from "./api/host-report.ts";
export type { DataplaneEvents, DataplaneHandle, DataplaneWorkerOptions, InspectableDataplane } from "./api/handle.ts";
export type { Kernel, RouteAccess, Sysctls } from "./kernel/kernel.ts";
export { createDataplane } from "./loop/dataplane.ts";
export {
  PROTECTION_PROBLEM_KINDS,
  type Protection,
  type ProtectionProblem,
} from "./api/protection.ts";
export { PacketJudge } from "./features/flow-recheck/packet-evaluator.ts";
export type { JudgedPacket } from "./features/flow-recheck/packet-evaluator.ts";
export { renderRuleset } from "./features/policy/render-ruleset.ts";
export type {
  DataplaneCounters,
  DataplaneStatus,
  DriftKind,
  EndpointStatus,
  FromDataplane,
} from "./api/status.ts";
export { VXLAN_DEVICE } from "./kernel/interface-names.ts";
export { readWireguardDevices } from "./features/wireguard/read-wireguard.ts";
export { startDataplaneWorker } from "./worker/start-worker.ts";
export { readTrackedFlows, type TrackedFlow } from "./features/flow-recheck/tracked-flows.ts";
