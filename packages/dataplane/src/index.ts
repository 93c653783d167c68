export { type CleanupReporter, cleanKernel } from "./cleanup/clean-kernel.ts";
export { CNI_NETWORK_NAME } from "./cleanup/host-ports.ts";
export { type DataplaneConfig, dataplaneConfig } from "./config/dataplane-config.ts";
export { busiest, readRuleCounters, type RuleCounter } from "./features/policy/rule-counters.ts";
export type { DriftItem, DriftReport } from "./api/drift-report.ts";
export { statusDirectory } from "./features/endpoint-status/status-files.ts";
export { type FlowBatch, FlowBatchReader, type FlowCounts, type ObservedFlow } from "./api/flow-record.ts";
export type {
  EndpointReport,
  HostReport,
  KeyDigest,
  StandaloneReport,
  TierReport,
} from "./api/host-report.ts";
export type { DataplaneEvents, DataplaneHandle, DataplaneInputs, InspectableDataplane } from "./api/handle.ts";
export {
  countUnprotected,
  NOT_ASSESSED,
  POD_NOTICE_KINDS,
  type PodNotice,
  PROTECTION_PROBLEM_KINDS,
  type Protection,
  type ProtectionProblem,
} from "./api/protection.ts";
export { bootGuardFile, liftStartupBlocks } from "./features/policy/boot-guard.ts";
export { blockWorkloads, type WorkloadScope } from "./features/policy/startup-block.ts";
export { deleteTables, findHandOverTables, hasAgentRules, hasPolicyRules } from "./cleanup/hand-over.ts";
export { type HostFirewallReport, inspectHostFirewall } from "./features/iptables/inspect-host-firewall.ts";
export { enforcementRecord } from "./features/policy/enforcement-record.ts";
export { fallbackRules } from "./features/flow-evaluation/enforced-policy.ts";
export { takeoverRecord } from "./features/iptables/iptables-takeover.ts";
export { renderRuleset } from "./features/policy/render-ruleset.ts";
export type { DataplaneCounters, DataplaneStatus, EndpointStatus, FromDataplane } from "./api/status.ts";
export { VXLAN_DEVICE } from "./kernel/interface-names.ts";
export { describeMissing, unreadyCondition } from "./kernel/kernel-support.ts";
export { attachesToBridge, cniDirectory, missingBridgeFamilyProblem, readCniConfig } from "./preflight/cni-config.ts";
export { inspectKernel, isUnsupportedHost, type KernelInspection } from "./preflight/inspect-kernel.ts";
export { readWireguardDevices } from "./features/wireguard/read-wireguard.ts";
export { startDataplaneWorker } from "./worker/start-worker.ts";
export type { DeniedConnection, ShadowReport } from "./api/shadow-report.ts";
export { shadowConnections } from "./features/shadow/shadow-connections.ts";
export { createShadowDataplane } from "./features/shadow/shadow-dataplane.ts";
export { CLOSED_REASONS, isOpenFor, REPLY_RESULTS, type Resolution } from "./api/resolution.ts";
export { resolutionsRecord } from "./features/domain-names/saved-resolutions.ts";
export type { ControlAddress } from "./api/control-address.ts";
export { changeHostPath, readBackends, readHostPaths } from "./features/control-path/host-path.ts";
export { MIN_MTU } from "./features/overlay/underlay.ts";
