import { messageOf, Throttle } from "@bulrush/base";
import type { ConntrackFlow } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { DriftItem } from "../../api/drift-report.ts";
import { Alarm } from "../../core/alarm.ts";
import type { ApplyContext, Host, Reconciler } from "../../core/reconciler.ts";
import { repeat } from "../../core/repeat.ts";
import { TABLE_NAME } from "../../kernel/nftables/tables.ts";
import type { EnforcedPolicy } from "../flow-evaluation/enforced-policy.ts";
import { FlowEvaluator } from "../flow-evaluation/flow-evaluator.ts";
import type { PolicyReconciler } from "../policy/policy-reconciler.ts";
import { type Layer, layered } from "../policy/render/layer.ts";
import { isEndpointChain, isSetName, ownerOfChain } from "../policy/render/names.ts";
import { HOLD_CHAINS } from "../policy/render/recheck/hold-chains.ts";
import { REVERSIBLE_CHAIN } from "../policy/render/recheck/reversible-chains.ts";
import { LISTS } from "../policy/render/recheck/sets.ts";
import { type BlocklistHandover, MAX_BLOCKED_FLOWS } from "./blocklist-handover.ts";
import { ChainCounters } from "./chain-counters.ts";
import { ControlServers } from "./control-servers.ts";
import { findKept, isStopped, type KeptConnections } from "./kept-connections.ts";
import { PolicyEdits } from "./policy-edits.ts";
import { ResetLease } from "./reset-lease.ts";
import { type Survey, takeSurvey } from "./survey.ts";

/** The interval at which the lease is renewed and the counters are read. The lease outlasts one missed renewal. */
const POLL_MS = 5000;
/** After a change, the counters are also read this soon, so that the log shows its effect. */
const AFTER_CHANGE_MS = 500;
/** A survey walks the conntrack table. `STATE.reversible` remembers a connection for several of these intervals. */
const SURVEY_PACE = { burst: 3, intervalMs: 60_000 } as const;
/** How long the `mirror` layer stays after its last use. It is a third copy of the policy, which most nodes never need. */
const MIRROR_MS = 3_600_000;
const NOTHING_KEPT: KeptConnections = { notices: [], uncertain: 0 };

/** See `DataplaneInputs`. */
export interface InputStatus {
  readonly isInputStale: () => boolean;
  readonly isInputInSync: () => boolean;
}

/**
 * The ruleset ends denied connections by itself (render/recheck/judge-chains.ts). This reconciler gives it the facts that
 * rules cannot see, and reports what it has done.
 *
 *     the agent's servers ───────────────────────┐
 *     survey: connections without a handshake ───┼──> ruleset ──counters──> log, `mirror` layer, next survey
 *     current, settled input ──> reset lease ────┘
 *     survey ──evaluator──> ConnectionsKept
 */
export class Revocation implements Reconciler {
  readonly #host: Host;
  readonly #policy: PolicyReconciler;
  readonly #enforced: EnforcedPolicy;
  readonly #blocklist: BlocklistHandover;
  readonly #input: InputStatus;
  readonly #servers: ControlServers;
  readonly #lease: ResetLease;
  readonly #denials: ChainCounters;
  readonly #reversible: ChainCounters;
  readonly #surveyPace: Throttle;
  readonly #afterChange: Alarm;
  readonly #edits = new PolicyEdits();
  /** True if the next write edits policy that is in use. */
  #hasEdit = false;
  #hasStarted = false;
  /** True while the agent enforces saved state that differs from what the kernel had. */
  #isOutdated = false;
  /** Undefined while the recheck is off, and until a survey has succeeded. */
  #survey: Survey | undefined;
  /** The monotonic time from which another survey is wanted. */
  #surveyAtMs = Infinity;
  /** True if the recheck's rules were missing when the last survey began. */
  #hadNoRules = false;
  #mirroredUntilMs = -Infinity;
  #kept = NOTHING_KEPT;
  /** The survey, the renewal of the cache and the count of repaired chains that the last report knew. */
  #reported: { readonly survey: Survey | undefined; readonly renewals: number; readonly repairs: number } = {
    survey: undefined,
    renewals: 0,
    repairs: 0,
  };

  constructor(
    host: Host,
    policy: PolicyReconciler,
    enforced: EnforcedPolicy,
    blocklist: BlocklistHandover,
    input: InputStatus,
  ) {
    const { tables } = policy.managers;
    this.#host = host;
    this.#policy = policy;
    this.#enforced = enforced;
    this.#blocklist = blocklist;
    this.#input = input;
    this.#servers = new ControlServers(tables);
    this.#lease = new ResetLease(host);
    this.#denials = new ChainCounters(host.kernel.nft, tables, HOLD_CHAINS.start);
    this.#reversible = new ChainCounters(host.kernel.nft, tables, REVERSIBLE_CHAIN);
    this.#surveyPace = new Throttle(
      host.clock.monotonicMs(),
      SURVEY_PACE.burst,
      SURVEY_PACE.intervalMs,
      SURVEY_PACE.burst,
    );
    this.#afterChange = new Alarm(host.clock, () => this.#poll());
  }

  start(): void {
    repeat(
      this.#host.clock,
      this.#host.signal,
      () => POLL_MS,
      () => {
        if (this.#survey === undefined) return;
        this.#lease.update(!this.#input.isInputStale());
        this.#poll();
      },
    );
  }

  onUpdate(message: ToDataplane): void {
    if (this.#edits.onUpdate(message)) this.#hasEdit = true;
  }

  /** Runs before the rules change, so that no allowed connection meets them without its exception. */
  apply(context: ApplyContext): void {
    const { managers } = this.#policy;
    this.#servers.update(this.#host.controlAddresses());
    if (this.#hasEdit && this.#survey !== undefined) this.#lease.suspend();
    this.#hasEdit = false;
    this.#blocklist.expire(context);
    if (!managers.rechecks) {
      this.#survey = undefined;
      return;
    }
    try {
      if (!this.#hasStarted) this.#adopt(context);
      this.#hasStarted = true;
      if (this.#survey === undefined || !managers.recheck.isMirrored) this.#hadNoRules ||= !this.#readReversible();
      if (this.#survey === undefined) this.#takeSurvey();
      else this.#surveyIfDue(context);
    } catch (error) {
      context.fail("list the connections that revocation must keep", error);
    }
    this.#isOutdated &&= !this.#input.isInputInSync();
    // Without a survey, the rules lack the exceptions for connections that conntrack has picked up.
    const isOutdated = this.#isOutdated || this.#survey === undefined;
    managers.recheck = { isMirrored: context.nowMs < this.#mirroredUntilMs, isOutdated };
    if (managers.recheck.isMirrored) context.requeueAt(this.#mirroredUntilMs);
    context.delaysMark = isOutdated;
  }

  /** Runs after the rules and routes are written. Reports the denied connections that the rules keep. */
  report(context: ApplyContext): void {
    const { cache, managers } = this.#policy;
    const repairs = context.counters.drift.chain;
    const hasChanged = cache.renewals !== this.#reported.renewals;
    const hasHostEndpoints = managers.fixed.topology.hostEndpoints;
    if (hasChanged) this.#afterChange.setFor(context.nowMs + AFTER_CHANGE_MS);
    // No rule has recorded the connections that conntrack picked up while the rules were missing.
    const hadGap = this.#hadNoRules || repairs !== this.#reported.repairs;
    const hasCurrentSurvey = this.#survey !== this.#reported.survey;
    const mayKeepMore = hasHostEndpoints || (this.#survey?.examples.offloaded.length ?? 0) > 0;
    if (hadGap || (hasChanged && mayKeepMore && !hasCurrentSurvey)) this.#surveyAtMs = context.nowMs;
    this.#hadNoRules = false;
    try {
      // The next apply writes what this survey finds.
      if (this.#survey !== undefined && this.#surveyIfDue(context)) context.requeueAt(context.nowMs);
      if (hasChanged || this.#survey !== this.#reported.survey) this.#findKept(context, hasHostEndpoints);
      this.#reported = { survey: this.#survey, renewals: cache.renewals, repairs };
    } catch (error) {
      context.fail("examine the connections that revocation keeps", error);
    }
    const subject = this.#host.config.FelixHostname;
    for (const notice of this.#kept.notices) context.notices.push({ kind: "ConnectionsKept", subject, ...notice });
    if (this.#survey !== undefined && this.#surveyAtMs > context.nowMs && this.#surveyAtMs < Infinity)
      context.requeueAt(this.#surveyAtMs);
  }

  stop(): void {
    this.#afterChange.cancel();
    if (this.#survey !== undefined) this.#lease.update(false);
    this.#lease.close();
    if (this.#survey !== undefined && !this.#isOutdated) this.#prepareRollback();
  }

  #prepareRollback(): void {
    const { kernel, log } = this.#host;
    try {
      const evaluator = new FlowEvaluator(this.#enforced.inputs());
      const denied: ConntrackFlow[] = [];
      kernel.conntrack.forEachFlow((flow) => {
        if (denied.length < MAX_BLOCKED_FLOWS && isStopped(flow, this.#servers, evaluator)) denied.push(flow);
      });
      this.#blocklist.leave(denied);
    } catch (error) {
      log("warn", "Failed to list the denied connections for a rollback", { error: messageOf(error) });
    }
  }

  /** Takes over what the previous run left in the kernel. Throws if that cannot be read. */
  #adopt(context: ApplyContext): void {
    const { managers } = this.#policy;
    const { nft } = this.#host.kernel;
    this.#blocklist.adopt(context.nowMs);
    this.#blocklist.expire(context);
    managers.backends.adopt((family, name) => nft.setElements(family === 4 ? "ip" : "ip6", TABLE_NAME, name) ?? []);
    this.#denials.read();
    if (this.#input.isInputInSync()) return;
    managers.completeDeferredWork();
    const drift = this.#policy.inspect();
    // A pause changes only the filter layer, and an upgrade from 0.4.0 only adds the other.
    const layers = ["filter", "conn"] as const;
    this.#isOutdated = layers.every((layer) => drift.some((item) => isOtherPolicy(item, layer)));
  }

  /** Returns true if it has taken a survey. */
  #surveyIfDue({ nowMs }: ApplyContext): boolean {
    if (nowMs < this.#surveyAtMs) return false;
    const waitMs = this.#surveyPace.take(nowMs);
    if (waitMs > 0) this.#surveyAtMs = nowMs + waitMs;
    else this.#takeSurvey();
    return waitMs === 0;
  }

  #takeSurvey(): void {
    const { clock, counters, kernel } = this.#host;
    counters.conntrackScans++;
    const survey = takeSurvey(kernel.conntrack, this.#servers);
    for (const [family, table] of this.#policy.managers.tables)
      table.replaceElements(LISTS.pickedUp, survey.pickedUp[family]);
    if (survey.hasReversible) this.#mirroredUntilMs = clock.monotonicMs() + MIRROR_MS;
    this.#survey = survey;
    // A quiet connection would not keep the `mirror` layer.
    const hasPickedUp = survey.examples.pickedUp.length > 0;
    this.#surveyAtMs = hasPickedUp ? clock.monotonicMs() + MIRROR_MS / 2 : Infinity;
  }

  #findKept(context: ApplyContext, hasHostEndpoints: boolean): void {
    const before = this.#kept;
    const survey = this.#survey;
    const { control = [], offloaded = [], pickedUp = [] } = survey?.examples ?? {};
    const hasCandidates = pickedUp.length + offloaded.length > 0 || (hasHostEndpoints && control.length > 0);
    this.#kept =
      survey !== undefined && hasCandidates
        ? findKept(survey, this.#servers, new FlowEvaluator(this.#enforced.inputs()))
        : NOTHING_KEPT;
    context.counters.uncertainFlows += Math.max(0, this.#kept.uncertain - before.uncertain);
    for (const { message } of this.#kept.notices)
      if (!before.notices.some((notice) => notice.message === message)) context.log("warn", message, {});
    // The agent does not learn when a kept connection closes.
    if (this.#kept.notices.length > 0)
      this.#surveyAtMs = Math.min(this.#surveyAtMs, context.nowMs + SURVEY_PACE.intervalMs);
  }

  /** Notes the connections that may be reversed. Returns false if the rules that count them are missing. */
  #readReversible(): boolean {
    const nowMs = this.#host.clock.monotonicMs();
    const [packets, unlisted = 0] = this.#reversible.read();
    if (packets !== undefined && packets > 0) this.#mirroredUntilMs = nowMs + MIRROR_MS;
    if (unlisted > 0) this.#surveyAtMs = Math.min(this.#surveyAtMs, nowMs);
    return packets !== undefined;
  }

  #poll(): void {
    const { clock, log, requestPartialApply } = this.#host;
    try {
      const [flows = 0] = this.#denials.read();
      if (flows > 0) log("info", "Terminated connections that policy no longer allows", { flows });
      this.#readReversible();
    } catch (error) {
      log("debug", "Failed to read the counters of revocation", { error: messageOf(error) });
    }
    const nowMs = clock.monotonicMs();
    const needsMirror = nowMs < this.#mirroredUntilMs && !this.#policy.managers.recheck.isMirrored;
    if (needsMirror || nowMs >= this.#surveyAtMs) requestPartialApply();
  }
}

/** Returns true if the drift shows that the kernel has another version of the policy. Pods that came or went do not count. */
function isOtherPolicy({ name, state }: DriftItem, layer: Layer): boolean {
  const [, object = ""] = name.split(" ");
  if (isSetName(object)) return true;
  if (!object.startsWith(layered(layer, ""))) return false;
  return ownerOfChain(object) !== undefined || (state === "changed" && isEndpointChain(object));
}
