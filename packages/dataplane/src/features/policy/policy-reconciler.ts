import { messageOf } from "@bulrush/base";
import type { ToDataplane } from "@bulrush/proto";
import type { DriftItem } from "../../api/drift-report.ts";
import type { PodNotice } from "../../api/protection.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { Listeners } from "../../kernel/listeners.ts";
import type { DesiredTable } from "../../kernel/nftables/desired-table.ts";
import { DriftWatch } from "../../kernel/nftables/drift-watch.ts";
import { RulesetProgrammer } from "../../kernel/nftables/ruleset-programmer.ts";
import { recordEnforcement } from "./enforcement-record.ts";
import { RulesetManagers } from "./managers/ruleset-managers.ts";
import { VerdictCache } from "./verdict-cache.ts";

/** The default time between read-backs while the drift watch works. They only guard against a fault of the watch. */
const WATCHED_REFRESH_MS = 3_600_000;

/** Renders the nftables ruleset, writes it to the kernel and repairs changes made by other processes. */
export class PolicyReconciler implements Reconciler {
  readonly managers: RulesetManagers;
  readonly programmer: RulesetProgrammer;
  readonly #host: Host;
  /** Emits when the changes of the ruleset are rendered, but not yet written. */
  readonly onRendered: Listeners<void> = new Listeners();
  /** Emits when the domain name set must be filled. See `ProgrammerOptions.onDomainSetWritable`. */
  readonly onDomainSetWritable: Listeners<void> = new Listeners();
  readonly cache: VerdictCache;
  readonly #watch: DriftWatch;
  #failedObjects: ReadonlySet<string> = new Set();
  /** The monotonic time at which the last read-back was requested. */
  #resyncedAtMs: number;
  #hasApplied = false;

  /** `otherTables` are written together with the ruleset. */
  constructor(host: Host, otherTables: Iterable<DesiredTable>) {
    this.#host = host;
    this.#resyncedAtMs = host.clock.monotonicMs();
    this.managers = new RulesetManagers(host);
    this.cache = new VerdictCache(this.managers.tables, host.clock);
    const tables = [...this.managers.allTables, ...otherTables].filter(
      ({ family }) => !host.config.missingFeatures.has(family),
    );
    this.#watch = new DriftWatch({
      ...host,
      tables: new Set(tables.map(({ family, name }) => `${family} ${name}`)),
      onDue: () => {
        this.queueResync();
        host.requestApply();
      },
    });
    this.programmer = new RulesetProgrammer({
      ...host,
      nft: host.kernel.nft,
      tables,
      watch: this.#watch,
      expendable: this.managers.replyTable,
      observer: this.cache,
      onDomainSetWritable: () => this.onDomainSetWritable.notify(),
    });
  }

  start(): void {
    this.#watch.start();
  }

  onUpdate(message: ToDataplane): void {
    this.managers.onUpdate(message);
    const addsMembers =
      message.msg === "IPSetUpdate" || (message.msg === "IPSetDeltaUpdate" && message.added_members.length > 0);
    if (addsMembers && this.managers.policies.mayDenyMembers(message.id)) this.cache.invalidate();
  }

  /** A read-back blocks updates, for 200 ms on a node with 100 pods, so by default it needs a reason. */
  refresh(): void {
    const { clock, config } = this.#host;
    const isConfigured = config.nftablesRefreshMs !== undefined;
    const hasFailure = !this.#watch.isWatching || this.programmer.hasSkippedRefresh || this.#failedObjects.size > 0;
    const isOverdue = clock.monotonicMs() - this.#resyncedAtMs >= WATCHED_REFRESH_MS;
    if (isConfigured || hasFailure || isOverdue) this.queueResync();
  }

  queueResync(): void {
    this.#resyncedAtMs = this.#host.clock.monotonicMs();
    this.programmer.queueRefresh();
    for (const table of this.managers.allTables) table.retryFailed();
  }

  /** @throws DataplaneError DATAPLANE_PROGRAM if the kernel keeps rejecting the ruleset. */
  async apply(context: ApplyContext): Promise<void> {
    const { counters, repair } = context;
    if (!this.#hasApplied) recordEnforcement(this.#host);
    this.#hasApplied = true;
    do {
      this.managers.completeDeferredWork();
      this.onRendered.notify();
      await this.programmer.apply();
    } while (this.managers.hasDeferredRemovals || this.cache.isDue);
    const renewalAtMs = this.cache.dueAtMs();
    context.delaysMark = renewalAtMs !== undefined;
    context.requeueAt(renewalAtMs);
    context.requeueAt(this.programmer.nextRefreshStepAtMs);
    this.#reportFailures(context);
    if (this.#host.config.EnforcementPaused) context.notices.push(pauseNotice(this.#host.config.FelixHostname));
    // Set the repair report without updating the drift counters, which `RulesetProgrammer` has already done. For a
    // deleted table, the counters include every object in it, while the report lists only the table.
    Object.assign(repair, this.#watch.takeRepair());
    const [ip, ip6] = [...this.managers.tables.values()].map((table) => table.counts());
    for (const kind of ["chains", "rules", "sets"] as const)
      counters[kind] = { ip: ip?.[kind] ?? 0, ip6: ip6?.[kind] ?? 0 };
  }

  /**
   * Tells the agent which policies could not be programmed. For other objects, such as profiles and endpoints, logs an
   * error when their rules first fail.
   */
  #reportFailures({ log, rejectedPolicies }: ApplyContext): void {
    const failures = this.managers.failures();
    for (const { object, policy, reason, fallback } of failures.values())
      if (policy !== undefined) rejectedPolicies.push({ id: policy, reason });
      else if (!this.#failedObjects.has(object)) {
        const effect = fallback.length > 0 ? "dropping the object's traffic" : "skipping the feature";
        log("error", `Failed to program rules; ${effect}`, { object, error: reason });
      }
    this.#failedObjects = new Set(failures.keys());
  }

  inspect(): readonly DriftItem[] {
    return this.programmer.inspect();
  }

  stop(): Promise<void> {
    if (this.#host.config.HandOverOnStop) this.#handOver();
    return this.#watch.stop();
  }

  /**
   * Moves the ruleset out of Felix's way. A starting Felix deletes or rewrites the table `calico` without waiting for
   * its own rules to be in place, but it does not touch the standby tables.
   */
  #handOver(): void {
    const { log } = this.#host;
    try {
      this.managers.completeDeferredWork();
      if (this.programmer.moveToStandby()) log("info", "Moved the ruleset to the standby tables", {});
    } catch (error) {
      log("warn", "Failed to move the ruleset to the standby tables", { error: messageOf(error) });
    }
  }
}

function pauseNotice(hostname: string): PodNotice {
  return {
    kind: "EnforcementPaused",
    subject: hostname,
    message: "Enforcement is paused, so traffic that policy denies passes",
    remedy: "Run bulrushctl resume",
  };
}
