import { type Clock, putRecent } from "@bulrush/base";
import type { StateWorkload } from "@bulrush/calc";
import { isStaged } from "@bulrush/calc/id-text";
import type { ToDataplane } from "@bulrush/proto";
import type { FlowDecision } from "@bulrush/proto/flows";
import { decidedBy, type NodeDecision } from "@bulrush/verdict/node";
import type { FlowSource } from "../../api/flow-record.ts";
import type { Host } from "../../core/reconciler.ts";
import { FlowEvaluator, type FlowInputs } from "../flow-evaluation/flow-evaluator.ts";
import { loggedPolicyId, loggedTierName } from "../policy/render/flow-prefix.ts";
import { ALLOWED, type Tally, type Verdicts } from "./tally.ts";

/**
 * Entries in each verdict cache, beyond which the oldest is evicted. More moved addresses than this clear the cache.
 */
const MAX_CACHED = 8192;
/**
 * Evaluation time per second, once for answered flows and once for all others. Further flows get no rule, unless their
 * verdict is cached or a deny rule logged them.
 */
const BUDGET_MS = 200;
/** The most that one evaluation is charged, so that a pause of the thread does not use up the budget. */
const MAX_CHARGE_MS = 10;
/** The messages after which any verdict may differ. */
const POLICY_MESSAGE =
  /^(?:Active|IPSet|WorkloadEndpoint|HostEndpoint|HostMetadata|IPAMPool|Encapsulation|UnknownPods)/;

/** Returns true if a new policy revision follows the message. */
export function changesPolicy({ msg }: ToDataplane): boolean {
  return msg !== "IPSetDeltaUpdate" && POLICY_MESSAGE.test(msg);
}

export interface JudgeOptions extends Pick<Host, "config"> {
  readonly clock: Clock;
  /** Returns the current policy. The result must follow later changes to the members of IP sets. */
  readonly inputs: () => FlowInputs;
  /** Returns false if the inputs lack the policies of a pod. */
  readonly hasPolicyOf?: (pod: StateWorkload) => boolean;
  /** Returns the IDs of the policies that staged policies replace, as the same object until they change. */
  readonly replacedByStaged?: () => ReadonlySet<string>;
}

interface LoadedPolicy {
  readonly evaluator: FlowEvaluator;
  readonly policyIds: FlowInputs["policyIds"];
}

/** Finds the deciding rule and the staged verdict of a flow, once per flow and policy revision. */
export class FlowJudge {
  readonly #options: JudgeOptions;
  readonly #cache = new Map<string, { source: string; destination: string; verdicts: Verdicts }>();
  /** One object for each distinct result, which many flows share. */
  readonly #results = new Map<string, Verdicts>();
  /** The addresses that have entered or left an IP set since the cache was last checked. */
  readonly #moved = new Set<string>();
  #current: LoadedPolicy | undefined;
  #replaced: ReadonlySet<string> | undefined;
  #hasSeenStaged = false;
  #isStale = false;
  /** Counts the uses of domain names, which change without a policy revision. */
  #nameLookups = 0;
  #spent = { sinceMs: -Infinity, answered: 0, other: 0 };

  constructor(options: JudgeOptions) {
    this.#options = options;
  }

  get evaluator(): FlowEvaluator {
    return this.#load().evaluator;
  }

  onUpdate(message: ToDataplane): void {
    this.#hasSeenStaged ||= message.msg === "ActivePolicyUpdate" && isStaged(message.id);
    this.#isStale ||= changesPolicy(message);
    if (message.msg === "IPSetDeltaUpdate" && this.#cache.size > 0)
      for (const member of [...message.added_members, ...message.removed_members]) {
        const [, address] = /^([^/,]+)(?:$|,|\/128|(?<=\.\d+)\/32)/.exec(member) ?? [];
        if (address === undefined || this.#moved.size >= MAX_CACHED) return this.#cache.clear();
        this.#moved.add(address);
      }
  }

  /** Makes the next {@link refresh} forget all verdicts, routes and interfaces. */
  invalidate(): void {
    this.#isStale = true;
  }

  /** Forgets the verdicts that may have changed. Returns true if a new policy revision begins. */
  refresh(): boolean {
    const replaced = this.#options.replacedByStaged?.();
    const isNew = this.#isStale || replaced !== this.#replaced;
    this.#isStale = false;
    this.#replaced = replaced;
    if (isNew) {
      this.#current = undefined;
      this.#cache.clear();
      this.#results.clear();
    }
    if (this.#moved.size === 0) return isNew;
    for (const [key, { destination, source }] of this.#cache)
      if (this.#moved.has(source) || this.#moved.has(destination)) this.#cache.delete(key);
    this.#moved.clear();
    return isNew;
  }

  /** Returns whether this second's flows of a kind have used less than a share of their budget. */
  hasTime(kind: "answered" | "other", share = 1): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#spent.sinceMs >= 1000) this.#spent = { sinceMs: nowMs, answered: 0, other: 0 };
    return this.#spent[kind] < BUDGET_MS * share;
  }

  /** Returns whether the verdicts for a tally's key are cached, which shows that its flow has occurred before. */
  hasDecided(key: string): boolean {
    return this.#cache.has(key);
  }

  /** Returns `undefined` for a connection beyond the budget. Throws a NetlinkError if a route lookup fails. */
  decide(tally: Tally): Verdicts | undefined {
    const { clock } = this.#options;
    const { answered, flow, key, origin } = tally;
    const cached = this.#cache.get(key);
    if (cached !== undefined) return cached.verdicts;
    const kind = answered > 0 ? "answered" : "other";
    const denial = typeof origin === "object" && origin.verdict === "deny" ? this.denialBy(origin) : undefined;
    if (denial?.builtIn !== undefined || !this.hasTime(kind)) return denial && { decision: denial };
    const startMs = clock.monotonicMs();
    const nameLookups = this.#nameLookups;
    const result = this.#evaluate(tally, denial);
    const text = JSON.stringify(result);
    const verdicts = this.#results.get(text) ?? result;
    putRecent(this.#results, text, verdicts, MAX_CACHED);
    if (nameLookups === this.#nameLookups)
      putRecent(
        this.#cache,
        key,
        { source: flow.original.source, destination: flow.reply.source, verdicts },
        MAX_CACHED,
      );
    this.#spent[kind] += Math.min(MAX_CHARGE_MS, clock.monotonicMs() - startMs);
    return verdicts;
  }

  /** Describes the rule that logged a packet, as far as its NFLOG prefix tells. */
  denialBy(source: FlowSource): FlowDecision {
    if (source.builtIn)
      return { ...ALLOWED, verdict: "deny", builtIn: source.rule, by: `built-in rule ${source.rule}` };
    const policy = loggedPolicyId(source.policy, this.#load().policyIds);
    const rule = { tier: source.tier, policy, rule: policy === "" ? null : Number(source.rule.slice("rule ".length)) };
    return { verdict: "deny", ...rule, by: decidedBy(rule, source.direction) };
  }

  #evaluate({ direction, flow, origin, peer, pod }: Tally, denial: FlowDecision | undefined): Verdicts {
    if (pod && this.#options.hasPolicyOf?.(pod.workload) === false) return { decision: ALLOWED };
    const [from, to] = direction === "egress" ? [pod, peer] : [peer, pod];
    const pods = { from: from?.workload, to: to?.workload };
    const found = this.evaluator.decideEnd(flow, direction, pods);
    const { EnforcementPaused, ShadowMode } = this.#options.config;
    if (ShadowMode || (EnforcementPaused && found?.verdict === "deny"))
      return { decision: ALLOWED, ...(found && { staged: describe(found, direction) }) };
    // The kernel's verdict stands if the model differs, as for a connection that an earlier policy admitted.
    const isLog = typeof origin === "object" && origin.verdict === "log";
    const agrees = found !== undefined && (denial ? isSameRule(found, denial) : isLog || found.verdict === "allow");
    const decision = agrees ? describe(found, direction) : (denial ?? ALLOWED);
    if (!this.#hasSeenStaged && !this.#replaced?.size) return { decision };
    const staged = this.evaluator.decideEnd(flow, direction, pods, this.#replaced ?? new Set());
    const applies = staged !== undefined && (staged.isStaged === true || staged.verdict !== found?.verdict);
    return applies ? { decision, staged: describe(staged, direction) } : { decision };
  }

  #load(): LoadedPolicy {
    if (this.#current !== undefined) return this.#current;
    const inputs = this.#options.inputs();
    const isResolved: FlowInputs["isResolved"] = (flow, patterns) => {
      this.#nameLookups++;
      return inputs.isResolved(flow, patterns);
    };
    this.#current = { evaluator: new FlowEvaluator({ ...inputs, isResolved }), policyIds: inputs.policyIds };
    return this.#current;
  }
}

function isSameRule({ policy, rule, tier, verdict }: NodeDecision, denial: FlowDecision): boolean {
  return verdict === "deny" && policy === denial.policy && rule === denial.rule && loggedTierName(tier) === denial.tier;
}

function describe(found: NodeDecision, direction: FlowSource["direction"]): FlowDecision {
  const { isolatedBy, policy, rule, tier, verdict, why } = found;
  return {
    verdict,
    tier,
    policy,
    rule,
    by: decidedBy(found, found.direction ?? direction) || why,
    ...(isolatedBy && { isolatedBy }),
  };
}
