import type { NftOperation } from "@bulrush/nftables";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { isWorkloadInterface, tunnelDevices } from "../../kernel/interface-names.ts";
import { ReadBackPacer } from "../../kernel/read-back-pacer.ts";
import type { RulesetManagers } from "../policy/managers/ruleset-managers.ts";
import { deleteFlows, findDeniedFlows, createFlowEvaluator, type RecheckInputs } from "./denied-flows.ts";
import { FlowBlocklist } from "./flow-blocklist.ts";

const MAX_ATTEMPTS = 4;

/**
 * Rechecks established connections after policy rules were missing from the kernel, and terminates those that policy
 * denies. The transaction that restores the rules also records that a recheck is due, so a restart does not lose it.
 * The longer a recheck takes, the longer the pause before the next one.
 */
export class FlowRecheck implements Reconciler {
  readonly #host: Host;
  readonly #ruleset: RulesetManagers;
  readonly #pacer = new ReadBackPacer();
  readonly #blocklist = new FlowBlocklist();
  #isAdopted = false;
  #isDue = false;
  #attempts = 0;
  /** The value of the nftables transaction counter when the blocked flows were last evaluated against policy. */
  #generation = -1;

  constructor(host: Host, ruleset: RulesetManagers) {
    this.#host = host;
    this.#ruleset = ruleset;
  }

  get hasPendingWork(): boolean {
    return this.#isDue;
  }

  /**
   * Schedules a recheck of established flows against policy. Returns nftables operations that record the pending
   * recheck in the kernel. Include them in the transaction that restores the missing rules.
   */
  noteEnforcementGap(): readonly NftOperation[] {
    this.#isDue = true;
    this.#attempts = 0;
    return this.#blocklist.markRecheckDue();
  }

  apply(context: ApplyContext): void {
    const { clock, counters } = this.#host;
    this.#writeBlocklist(context);
    const isStale = this.#blocklist.hasBlockedFlows && this.#generation !== counters.nftTransactions;
    if (!this.#isDue && !isStale) return;
    const startMs = clock.monotonicMs();
    const waitMs = this.#pacer.waitMs(startMs);
    if (waitMs > 0) return context.requeueAt(startMs + waitMs);
    this.#generation = counters.nftTransactions;
    if (this.#isDue) this.#terminateDenied(context);
    else this.#unblockAllowed(context);
    this.#pacer.record(startMs, clock.monotonicMs());
  }

  #terminateDenied(context: ApplyContext): void {
    const { kernel, log, nowMs } = context;
    try {
      this.#isDue = false;
      const denied = findDeniedFlows(this.#inputs());
      const blocked = denied.flatMap(({ flow, shouldBlock }) => (shouldBlock ? [flow] : []));
      const overflow = this.#blocklist.add(blocked, nowMs);
      if (overflow > 0) log("warn", "Too many denied flows to block them all; some may resume", { flows: overflow });
      // Block the denied flows before deleting their conntrack entries. Otherwise a packet could recreate an entry.
      this.#writeBlocklist(context);
      const flows = deleteFlows(denied, kernel.conntrack);
      if (flows > 0) log("warn", "Terminated denied flows after an enforcement gap", { flows });
      this.#blocklist.clearRecheckDue();
      this.#writeBlocklist(context);
    } catch (error) {
      context.fail("terminate denied flows", error);
      this.#isDue = ++this.#attempts < MAX_ATTEMPTS;
      if (!this.#isDue) log("warn", "Gave up terminating denied flows; they stay open", { attempts: MAX_ATTEMPTS });
    }
  }

  /** Unblocks flows that are no longer denied, because policy changed or another pod now owns the address. */
  #unblockAllowed(context: ApplyContext): void {
    try {
      const evaluate = createFlowEvaluator(this.#inputs());
      this.#blocklist.unblockAllowed((flow) => evaluate(flow) === "block");
      this.#writeBlocklist(context);
    } catch (error) {
      context.fail("reevaluate blocked flows", error);
    }
  }

  #inputs(): RecheckInputs {
    const { config, interfaces, kernel } = this.#host;
    const { pods, tables } = this.#ruleset;
    const tunnels = tunnelDevices(config);
    return {
      ...kernel,
      interfaces,
      isUplink: (name) => !pods.isPodInterface(name) && (config.MTUIfacePattern.test(name) || tunnels.has(name)),
      isWorkload: (name) => isWorkloadInterface(name, config.InterfacePrefix) || pods.isPodInterface(name),
      tables: new Map([...tables].map(([family, table]) => [family, table.state()])),
    };
  }

  #writeBlocklist(context: ApplyContext): void {
    const { clock, kernel } = this.#host;
    const now = { monotonicMs: clock.monotonicMs(), unixMs: clock.nowMs() };
    try {
      if (!this.#isAdopted) {
        this.#blocklist.adopt(kernel.nft, now);
        this.#isDue ||= this.#blocklist.isRecheckDue;
      }
      this.#isAdopted = true;
      this.#blocklist.write(kernel.nft, now);
      context.requeueAt(this.#blocklist.nextExpiryMs);
    } catch (error) {
      context.fail("block terminated flows", error);
    }
  }
}
