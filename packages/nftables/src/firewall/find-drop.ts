import type { Verdict } from "../statement.ts";
import type { FirewallChain, Probe } from "./firewall-chain.ts";
import { RuleEvaluator } from "./rule-evaluator.ts";

/** A sample packet (probe) that a host firewall chain is certain to drop or reject. */
export interface Drop<P extends Probe = Probe> {
  readonly probe: P;
  /** The rule that drops the simulated packet, numbered from 1. Undefined if the chain's default policy drops it. */
  readonly rule: RulePosition | undefined;
}

interface RulePosition {
  readonly chain: string;
  readonly number: number;
}

/**
 * The most permissive outcome that a chain can have for a simulated packet. If the packet is certain to be dropped, the
 * outcome is the position of the rule that drops it.
 */
type Outcome = "accept" | "return" | RulePosition;

/** Maximum number of rule evaluations in one `findDrop` call. Once it is exceeded, no further packets are simulated. */
const MAX_EVALUATIONS = 100_000;

/**
 * Returns the first probe (simulated packet) that the chain is certain to drop. If a condition cannot be evaluated,
 * such as an ipset or a rate limit, the result that lets the packet pass is assumed. Chains named in `skip` are treated
 * as empty and are not read.
 */
export function findDrop<P extends Probe>(
  chain: FirewallChain,
  probes: readonly P[],
  skip: ReadonlySet<string>,
): Drop<P> | undefined {
  let evaluations = 0;
  for (const probe of probes) {
    if (chain.family === (probe.family === 4 ? "ip6" : "ip")) continue;
    const walk = new ChainWalk(chain, probe, skip);
    const outcome = walk.enter(chain.name);
    if (typeof outcome === "object") return { probe, rule: outcome };
    if (outcome === "return" && chain.policy === "drop") return { probe, rule: undefined };
    evaluations += walk.evaluations;
    if (evaluations > MAX_EVALUATIONS) break;
  }
  return undefined;
}

/** Traces one simulated packet through a table, evaluating each chain at most once. */
class ChainWalk {
  evaluations = 0;
  readonly #table: FirewallChain;
  readonly #evaluator: RuleEvaluator;
  readonly #outcomes = new Map<string, Outcome>();

  constructor(table: FirewallChain, probe: Probe, skip: ReadonlySet<string>) {
    this.#table = table;
    this.#evaluator = new RuleEvaluator(table, probe);
    for (const chain of skip) this.#outcomes.set(chain, "return");
  }

  enter(chain: string): Outcome {
    const cached = this.#outcomes.get(chain);
    if (cached !== undefined) return cached;
    // The kernel forbids jump loops, but chains that are read while the ruleset changes can appear to form a loop.
    this.#outcomes.set(chain, "accept");
    const outcome = this.#run(chain);
    this.#outcomes.set(chain, outcome);
    return outcome;
  }

  #run(chain: string): Outcome {
    let mayReturn = false;
    for (const [index, rule] of this.#table.rules(chain).entries()) {
      this.evaluations++;
      const match = this.#evaluator.evaluate(rule);
      if (match === undefined) continue;
      const outcome = this.#follow(match.verdict, { chain, number: index + 1 });
      if (outcome === undefined) continue;
      if (outcome === "accept") return outcome;
      mayReturn ||= outcome === "return";
      if (match.certain) return mayReturn ? "return" : outcome;
    }
    return "return";
  }

  /** Applies a rule's verdict to the simulated packet, following jumps. Returns undefined if the next rule runs. */
  #follow(verdict: Verdict, position: RulePosition): Outcome | undefined {
    if ("chain" in verdict) {
      const outcome = this.enter(verdict.chain);
      return outcome === "return" && verdict.kind === "jump" ? undefined : outcome;
    }
    if (verdict.kind === "continue") return undefined;
    return verdict.kind === "drop" ? position : verdict.kind;
  }
}
