/**
 * The filter chains accept every established packet. These chains precede them, and stop the packets of the connections
 * whose first packet policy would now deny. They need no agent, and change no conntrack entry.
 *
 *     established packet ──not in the cache──> `conn` layer ─┬─ allowed ──> cache
 *                                                            └─ denied ─┬─ to the agent's servers ─────────> pass
 *                                                                       ├─ reversible, `mirror` allows it ─> pass
 *                                                                       └─ otherwise ──> hold-chains.ts
 *
 * One form of policy cannot serve both purposes: an untracked packet has no conntrack entry to match on, and a recheck
 * must neither count nor log. The cache is a set, and not an epoch in the conntrack mark, because policy routing can
 * restore that whole mark into packets.
 */
import type { Family } from "@bulrush/ip";
import { type ChainState, CT_STATE, CT_STATUS, type RuleState, type Statement } from "@bulrush/nftables";
import { layered, RECHECK_LAYERS, type RecheckLayer, rule } from "../layer.ts";
import { recheckFailsafeChains } from "../failsafe-chains.ts";
import { packetFields } from "../packet-fields.ts";
import {
  clearMark,
  concat,
  createsFlow,
  destinationTranslated,
  goto,
  hasBits,
  inDirection,
  inSet,
  isProtocol,
  jump,
  newFlow,
  notInSet,
  RETURN,
  setMark,
  unmarked,
  verdict,
} from "../statements.ts";
import type { Topology } from "../topology.ts";
import { HOLD_CHAINS, holdChains } from "./hold-chains.ts";
import { type Path, pardonChain, pathChain, pathChains, type RecheckInput, ROLES } from "./path-chains.ts";
import { IF_REVERSIBLE, reversibleChains } from "./reversible-chains.ts";
import { flowKey, forget, HAS_FLOW_KEY, LISTS, pathKey, remember, STATE } from "./sets.ts";
import { FLAG, hasFlag, IS_TCP, lacksFlags } from "./tcp.ts";

/** The path of the connections whose packets pass a hook in each direction. */
const HOOKS = {
  forward: { original: "transit", reply: "transit" },
  input: { original: "to-host", reply: "from-host" },
  output: { original: "from-host", reply: "to-host" },
  /** The packets that IPVS relays, at the postrouting hook. Their replies are forwarded. */
  relayed: { original: "transit", isLate: true },
  /** The host's packets after DNAT, at the postrouting hook. The output hook does not know their interface. */
  translated: { original: "from-host", isLate: true },
} as const satisfies Record<string, Hook>;

interface Hook {
  readonly original: Path;
  readonly reply?: Path;
  readonly isLate?: true;
}

type HookName = keyof typeof HOOKS;
type FlowDirection = "original" | "reply";

const conn = (name: string): string => layered("conn", `cali-${name}`);
const ADMIT = conn("admit");
const ALLOW = conn("allow");
const CACHE = conn("cache");
const KEEP = conn("keep");
const KEEP_REVERSED = conn("keep-reversed");
const DEFER_TRANSLATED = conn("defer-translated");

/** Invariant: no other chain uses `STATE.allowed` or `STATE.allowedReplies`. */
export const CACHE_CHAINS: readonly string[] = [...Object.keys(HOOKS).map(conn), CACHE, HOLD_CHAINS.dropReplyVerdict];

const IS_ESTABLISHED = hasBits("state", CT_STATE.established);
const IS_UDP = isProtocol("udp");

/** Renders the rules that must precede a hook's policy. They can clear the marks. */
export function recheckRules(name: HookName, { recheck }: Topology, ...conditions: Statement[]): RuleState[] {
  if (recheck === undefined) return [];
  const hook: Hook = HOOKS[name];
  const rules = [rule(...conditions, IS_ESTABLISHED, jump(conn(name)))];
  if (!hook.isLate) rules.push(rule(...conditions, newFlow(), ...lacksFlags(FLAG.syn), jump(HOLD_CHAINS.resetEnded)));
  return rules;
}

/** Renders the rule that follows a hook's policy, and records the connections that it has admitted. */
export function admitRules({ recheck }: Topology): RuleState[] {
  return recheck === undefined ? [] : [rule(createsFlow(), jump(ADMIT))];
}

/** Renders the rule that resets the ended connections that cannot be answered where they are judged. */
export function resetEndedRules({ recheck }: Topology, family: Family): RuleState[] {
  if (recheck === undefined) return [];
  return [rule(IS_TCP, inSet(flowKey(family), STATE.ended.name), jump(HOLD_CHAINS.resetEnded))];
}

/** Renders the chains that the rules above lead to, apart from those of endpoints and their dispatch. */
export function recheckChains(input: RecheckInput): ChainState[] {
  const { config, family, topology } = input;
  if (topology.recheck === undefined) return [];
  const layers = topology.recheck.isMirrored ? RECHECK_LAYERS : (["conn"] as const);
  return [
    ...(Object.keys(HOOKS) as HookName[]).flatMap((name) => [hookChain(name, input), judgeChain(name, input)]),
    ...outcomeChains(input),
    ...reversibleChains(input),
    ...holdChains(input),
    pardonChain(input),
    ...layers.flatMap((layer) => ROLES.flatMap((role) => pathChains(layer, role, input))),
    ...(topology.hostEndpoints ? layers.flatMap((layer) => recheckFailsafeChains(layer, config, family)) : []),
  ];
}

/** Renders the chain that every established packet passes. */
function hookChain(name: HookName, { topology }: RecheckInput): ChainState {
  const passIfIn = (set: string, direction: FlowDirection): RuleState =>
    rule(inDirection(direction), inSet(pathKey(direction), set), verdict(RETURN));
  const hook: Hook = HOOKS[name];
  const rules = [passIfIn(STATE.allowed.name, "original")];
  if (hook.reply !== undefined)
    rules.push(passIfIn(STATE.allowed.name, "reply"), passIfIn(STATE.allowedReplies.name, "reply"));
  if (name === "output") {
    const defer = topology.hostEndpoints ? goto(DEFER_TRANSLATED) : verdict(RETURN);
    rules.unshift(rule(destinationTranslated(), inDirection("original"), defer));
  }
  return { name: conn(name), rules: [...rules, rule(goto(conn(`judge-${name}`)))] };
}

function judgeChain(name: HookName, { config, family, topology }: RecheckInput): ChainState {
  const { all, drop } = config.marks;
  const hook: Hook = HOOKS[name];
  const directions = (["original", "reply"] as const).flatMap((direction) => {
    const path = hook[direction];
    return path === undefined ? [] : [{ direction, path }];
  });
  const applyPolicy = (layer: RecheckLayer): RuleState[] =>
    directions.map(({ direction, path }) => {
      const isRequest = (direction === "original") === (layer === "conn");
      const target = pathChain(layer === "conn" ? path : MIRRORED[path], isRequest ? "request" : "response");
      return rule(inDirection(direction), clearMark(all), jump(layered(layer, target)));
    });
  const deny = goto(hook.isLate ? HOLD_CHAINS.denyLate : HOLD_CHAINS.deny);
  const { beforeDnat } = packetFields("conn", family);
  // If policy denies these by mistake, its correction can arrive only over a connection that is still open.
  const isControl = [...lacksFlags(FLAG.syn), inSet(concat(beforeDnat.address, beforeDnat.port), LISTS.controlServers)];
  const keepControl = directions
    .filter(({ path }) => path === "from-host")
    .map(({ direction }) => rule(inDirection(direction), ...isControl, goto(KEEP)));
  const rules = [
    // The rules below stay, so that their sets keep the former backends and resolved names for the end of the pause.
    ...(config.EnforcementPaused ? [rule(goto(ALLOW))] : []),
    // The first packet of such a flow is related to another connection, so no policy has judged it.
    rule(hasBits("status", CT_STATUS.expected), goto(ALLOW)),
    ...(topology.recheck?.isOutdated
      ? [rule(HAS_FLOW_KEY, notInSet(flowKey(family), STATE.denied.name), goto(ALLOW))]
      : []),
    ...applyPolicy("conn"),
    rule(unmarked(drop), goto(ALLOW)),
    ...keepControl,
    rule(clearMark(config.marks.scratch0), jump(IF_REVERSIBLE)),
  ];
  const mirrored = topology.recheck?.isMirrored
    ? [rule(unmarked(config.marks.scratch0), deny), ...applyPolicy("mirror"), rule(unmarked(drop), goto(KEEP_REVERSED))]
    : [];
  return { name: conn(`judge-${name}`), rules: [...rules, ...mirrored, rule(deny)] };
}

const MIRRORED: Readonly<Record<Path, Path>> = { transit: "transit", "to-host": "from-host", "from-host": "to-host" };

/** Renders the chains for the packets that may pass. */
function outcomeChains({ config, family, topology }: RecheckInput): ChainState[] {
  const flow = flowKey(family);
  const clear = rule(clearMark(config.marks.all));
  const release = rule(HAS_FLOW_KEY, inSet(flow, STATE.denied.name), jump(HOLD_CHAINS.release));
  // The kernel's own resets pass the output hook, where policy may allow them.
  const skipReset = rule(...hasFlag(FLAG.rst), verdict(RETURN));
  const admit = [
    // Conntrack has picked up a connection midway. It is not cached, so that its reply is counted.
    rule(...lacksFlags(FLAG.syn), remember(STATE.reversible, flow), verdict(RETURN)),
    // An earlier connection may have had the same addresses and ports.
    rule(IS_UDP, forget(STATE.reversible, flow)),
    rule(
      IS_TCP,
      forget(STATE.reversible, flow),
      forget(STATE.ended, flow),
      forget(STATE.ended, flowKey(family, "mirror")),
    ),
    release,
    rule(IS_UDP, jump(IF_REVERSIBLE)),
    rule(goto(CACHE)),
  ];
  const cache = [
    rule(inDirection("original"), remember(STATE.allowed, pathKey("original"))),
    rule(inDirection("reply"), remember(STATE.allowedReplies, pathKey("reply"))),
  ];
  return [
    { name: ADMIT, rules: admit },
    { name: ALLOW, rules: [clear, skipReset, release, rule(jump(IF_REVERSIBLE)), clear, rule(goto(CACHE))] },
    { name: CACHE, rules: cache },
    // An exception is not cached, so that it never applies to a new handshake.
    { name: KEEP, rules: [clear, skipReset, release] },
    { name: KEEP_REVERSED, rules: [rule(IS_UDP, remember(STATE.reversible, flow)), rule(goto(KEEP))] },
    { name: DEFER_TRANSLATED, rules: [...resetEndedRules(topology, family), rule(setMark(config.marks.pass))] },
  ];
}
