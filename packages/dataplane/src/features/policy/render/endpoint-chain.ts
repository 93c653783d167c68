import { getOrInsert, memoize, pushAll } from "@bulrush/base";
import type { Direction } from "@bulrush/model";
import type { ChainState, RuleState, Statement } from "@bulrush/nftables";
import type { DataplaneConfig } from "../../../config/dataplane-config.ts";
import { decide } from "./decision-chains.ts";
import { flowLogRules } from "./flow-log-rule.ts";
import { chain, commented, isRecheckLayer, type Layer, layered, rule } from "./layer.ts";
import { dropAs } from "./named-drop.ts";
import { profileChain } from "./names.ts";
import { groupChain, type GroupedTier, RETURN_STRIDE, type TierRun, tierRunChain, tierRuns } from "./policy-groups.ts";
import { sanitizeComment } from "./rule/comment.ts";
import {
  clearMark,
  COUNTER,
  established,
  invalid,
  jump,
  marked,
  RETURN,
  setMark,
  unmarked,
  verdict,
} from "./statements.ts";
import { allow, deny } from "./verdicts.ts";

/** The input for rendering one chain of a workload or host endpoint. */
export interface EndpointChainInput {
  readonly name: string;
  readonly layer: Layer;
  readonly direction: Direction;
  /**
   * The type of endpoint chain:
   * - `workload`: `cali-tw-` and `cali-fw-`.
   * - `host`: `cali-th-` and `cali-fh-` in filter, and `cali-th-` in mangle for DNATed packets.
   * - `forward`: `cali-thfw-` and `cali-fhfw-`.
   * - `untracked`: `cali-th-` and `cali-fh-` in raw.
   * - `pre-dnat`: `cali-fh-` in mangle.
   */
  readonly kind: "workload" | "host" | "forward" | "untracked" | "pre-dnat";
  /** False if the endpoint is administratively down, which denies all its traffic. */
  readonly adminUp: boolean;
  /** The tiers that have enforced policies in this direction. */
  readonly tiers: readonly GroupedTier[];
  readonly profiles: readonly string[];
  /** For a workload: matches the packets that it sends to itself through a Service. They are always allowed. */
  readonly hairpin?: readonly Statement[] | undefined;
  /** A rule comment that records the pod's discovered interface across restarts. See `BindingRecord`. */
  readonly bindingRecord?: string | undefined;
  /** The workload's connection limit chain, if any. It runs after established flows are accepted. */
  readonly connectionLimitChain?: string;
  /** The failsafe port chain of a host endpoint. It runs before policy. */
  readonly failsafeChain?: string;
}

/** Rules that many endpoint chains have in common. They are cached so that a diff can compare them by identity. */
interface CommonRules {
  /** Returns the unconditional jump to a chain. */
  readonly jumpTo: (chain: string) => RuleState;
  /** Returns the jump to a chain for packets that are neither accepted nor passed yet. */
  readonly jumpIfUndecided: (chain: string) => RuleState;
  readonly established: RuleState;
  readonly invalid: RuleState;
  readonly clearVerdict: RuleState;
  readonly untrackAccepted: RuleState;
  readonly returnAccepted: RuleState;
  readonly noProfile: RuleState;
}

/** Capacity of each jump rule cache, which exceeds the policy count of any realistic host. */
const MAX_CACHED_JUMPS = 16_384;

const commonRules = new WeakMap<DataplaneConfig, Map<Layer, CommonRules>>();

function getCommonRules(layer: Layer, config: DataplaneConfig): CommonRules {
  const byLayer = getOrInsert(commonRules, config, () => new Map<Layer, CommonRules>());
  const { accept, pass } = config.marks;
  return getOrInsert(byLayer, layer, () => ({
    jumpTo: memoize(MAX_CACHED_JUMPS, (name: string) => rule(jump(name))),
    jumpIfUndecided: memoize(MAX_CACHED_JUMPS, (name: string) => rule(unmarked(accept + pass), jump(name))),
    established: rule(established(), ...allow(layer, config)),
    invalid: rule(invalid(), ...dropAs("conntrack-invalid", layer === "filter" ? "deny" : "drop")),
    clearVerdict: rule(clearMark(accept + pass)),
    untrackAccepted: rule(marked(accept), { kind: "notrack" }),
    returnAccepted: rule(marked(accept), verdict(RETURN)),
    noProfile: commented("Drop if no profiles matched", ...deny(layer, config)),
  }));
}

/**
 * Renders the chain that applies an endpoint's policy in one direction. Packets that policy allows return with the
 * accept mark. Except in untracked chains, established flows skip policy and get the verdict of {@link allow}.
 */
export function renderEndpointChain(input: EndpointChainInput, config: DataplaneConfig): ChainState {
  if (isRecheckLayer(input.layer))
    return chain(input.layer, input.name, [...recheckFailsafeRules(input, config), ...policyRules(input, config)]);
  if (!input.adminUp)
    return chain(input.layer, input.name, [
      commented("Endpoint admin down", ...dropAs("endpoint-down", input.layer === "filter" ? "deny" : "drop")),
    ]);
  const jumpIf = (target: string | undefined): RuleState[] =>
    target === undefined ? [] : [rule(jump(layered(input.layer, target)))];
  return chain(input.layer, input.name, [
    ...conntrackRules(input, config),
    ...jumpIf(input.connectionLimitChain),
    ...(input.connectionLimitChain === undefined ? [] : [rule(marked(config.marks.drop), verdict(RETURN))]),
    ...jumpIf(input.failsafeChain),
    ...(input.bindingRecord === undefined ? [] : [commented(input.bindingRecord, verdict({ kind: "continue" }))]),
    ...hairpinRules(input),
    ...policyRules(input, config),
  ]);
}

function policyRules(input: EndpointChainInput, config: DataplaneConfig): RuleState[] {
  // The shared chain of a run has default actions, which untracked and pre-DNAT tiers lack.
  const runs = hasDefaultAction(input.kind) ? tierRuns(input.layer, input.tiers) : input.tiers.map((tier) => [tier]);
  return [
    getCommonRules(input.layer, config).clearVerdict,
    ...runs.flatMap((run) => runRules(input, run, config)),
    ...endRules(input, config),
  ];
}

/** Untracked and pre-DNAT tiers have no default deny, because normal policy still follows. */
function hasDefaultAction(kind: EndpointChainInput["kind"]): boolean {
  return kind === "workload" || kind === "host" || kind === "forward";
}

/**
 * In the recheck's layers, the failsafe chain returns with the scratch0 mark. As for a first packet, a failsafe port skips
 * this endpoint's policy, but not the policy that follows.
 */
export function recheckFailsafeRules(
  { failsafeChain, layer }: Pick<EndpointChainInput, "failsafeChain" | "layer">,
  { marks }: DataplaneConfig,
): RuleState[] {
  if (failsafeChain === undefined) return [];
  return [
    rule(clearMark(marks.scratch0), jump(layered(layer, failsafeChain))),
    rule(marked(marks.scratch0), verdict(RETURN)),
  ];
}

/**
 * Renders the rules that allow established and deny invalid packets. Untracked chains precede conntrack and get none.
 * Asymmetric routes make packets invalid too, so those are denied only where a policy applies.
 */
function conntrackRules({ kind, layer, tiers }: EndpointChainInput, config: DataplaneConfig): RuleState[] {
  if (kind === "untracked") return [];
  const shared = getCommonRules(layer, config);
  const checksInvalid = tiers.length > 0 && !config.DisableConntrackInvalidCheck;
  return checksInvalid ? [shared.established, shared.invalid] : [shared.established];
}

/**
 * Renders the rule that allows hairpin traffic: packets that a workload sends to a Service and that are DNATed back to
 * the same workload. This is consistent with traffic to the workload's own address, which never reaches policy.
 */
function hairpinRules({ hairpin, layer }: EndpointChainInput): RuleState[] {
  if (hairpin === undefined) return [];
  return [commented("Service hairpin", ...hairpin, COUNTER, decide(layer, "accepted"))];
}

/** Renders the shared chain of a run of tiers, for the kinds of endpoint chains that have default actions. */
export function renderTierRunChain(
  layer: Layer,
  direction: Direction,
  tiers: TierRun,
  config: DataplaneConfig,
): ChainState {
  const rules = tierRules({ direction, kind: "workload", layer, tiers }, config);
  return chain(layer, tierRunChain(direction, tiers), rules);
}

/** Renders a single tier in place, or the jump to a longer run. A denial that returns also has the accept mark. */
function runRules(input: EndpointChainInput, run: TierRun, config: DataplaneConfig): RuleState[] {
  if (run.length === 1) return tierRules({ ...input, tiers: run }, config);
  const { jumpTo, returnAccepted } = getCommonRules(input.layer, config);
  return [jumpTo(layered(input.layer, tierRunChain(input.direction, run))), returnAccepted];
}

/**
 * Renders the jumps to each tier's policies and policy groups, in order. Most policies leave a packet undecided, so the
 * rule that returns early for accepted packets is added only after every fifth jump.
 *
 *     clear the pass mark
 *     jump 1; if undecided, jump 2, 3, 4, 5; if accepted, return
 *     if undecided, jump 6, 7, ...; if accepted, return
 *     if not passed, deny
 */
function tierRules(
  { direction, kind, layer, tiers }: Pick<EndpointChainInput, "direction" | "kind" | "layer" | "tiers">,
  config: DataplaneConfig,
): RuleState[] {
  const { pass } = config.marks;
  const { jumpTo, jumpIfUndecided, returnAccepted, untrackAccepted } = getCommonRules(layer, config);
  const earlyReturn = layer === "raw" ? [untrackAccepted, returnAccepted] : [returnAccepted];
  const rules: RuleState[] = [];
  for (const { defaultAction, groups, name } of tiers) {
    rules.push(commented(sanitizeComment(`Start of tier ${name}`), clearMark(pass)));
    for (const [i, group] of groups.entries()) {
      const target = layered(layer, groupChain(direction, group));
      if (i > 0 && i % RETURN_STRIDE === 0) pushAll(rules, earlyReturn);
      rules.push(i === 0 ? jumpTo(target) : jumpIfUndecided(target));
    }
    if (groups.length > 0) pushAll(rules, earlyReturn);
    if (hasDefaultAction(kind) && defaultAction !== "Pass")
      pushAll(rules, [
        ...flowLogRules(
          [unmarked(pass)],
          { verdict: "deny", direction, tier: name, policy: "", rule: "end of tier" },
          flowLogOf(layer, config),
        ),
        commented(sanitizeComment(`End of tier ${name}`), unmarked(pass), ...deny(layer, config)),
      ]);
  }
  return rules;
}

/** The recheck's layers see no first packet, and a pause denies none, so neither logs a denial. */
function flowLogOf(
  layer: Layer,
  { EnforcementPaused, packetLog }: DataplaneConfig,
): Pick<DataplaneConfig, "packetLog"> {
  return { packetLog: packetLog && !isRecheckLayer(layer) && !EnforcementPaused };
}

/** Renders the rules for packets that no tier allowed or denied. */
function endRules(input: EndpointChainInput, config: DataplaneConfig): RuleState[] {
  const { direction, kind, layer } = input;
  const { accept } = config.marks;
  switch (kind) {
    case "untracked":
    case "pre-dnat":
      return [];
    case "forward":
      // A host endpoint without apply-on-forward policy allows forwarded packets. With such policy, packets that every
      // tier passed are left to the workload chains that follow.
      return input.tiers.length > 0 ? [] : [rule(setMark(accept), verdict(RETURN))];
    case "workload":
    case "host":
      return [
        ...input.profiles.flatMap((profile) => [
          rule(jump(layered(layer, profileChain(direction, profile)))),
          getCommonRules(layer, config).returnAccepted,
        ]),
        ...flowLogRules(
          [],
          { verdict: "deny", direction, tier: "", policy: "", rule: "no profile" },
          flowLogOf(layer, config),
        ),
        getCommonRules(layer, config).noProfile,
      ];
  }
}
