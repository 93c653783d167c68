import type { ToDataplane } from "@bulrush/proto";
import type { DataplaneConfig } from "../config/dataplane-config.ts";
import type { DriftReport } from "../api/drift-report.ts";
import type { DriftWatch } from "../kernel/nftables/drift-watch.ts";
import type { FlowLog } from "../features/flow-log/flow-log.ts";
import type { KernelSupport } from "../features/policy/kernel-support.ts";
import type { InterfaceMonitor } from "../kernel/interface-monitor.ts";
import type { LeftoverCleaner } from "../features/iptables-cleanup/iptables-cleanup.ts";
import type { ForwardingCheck } from "../features/protection/forwarding-check.ts";
import type { FlowRecheck } from "../features/flow-recheck/flow-recheck.ts";
import type { HostState } from "./host-state.ts";
import type { RulesetProgrammer } from "../kernel/nftables/ruleset-programmer.ts";

/** What waits in the loop's queue. */
export type Item =
  | { readonly kind: "messages"; readonly messages: readonly ToDataplane[]; readonly taken: () => void }
  | { readonly kind: "mark"; readonly sequence: number }
  | { readonly kind: "inspect"; readonly report: (report: DriftReport) => void };

/** What exists once the configuration is known: with the first message. */
export interface Running {
  readonly config: DataplaneConfig;
  /** Asked of each message before {@link state} gets it. */
  readonly support: KernelSupport;
  readonly state: HostState;
  readonly programmer: RulesetProgrammer;
  readonly recheck: FlowRecheck;
  readonly monitor: InterfaceMonitor;
  readonly drift: DriftWatch;
  readonly forwarding: ForwardingCheck;
  readonly flows: FlowLog;
  readonly leftovers: LeftoverCleaner;
}
