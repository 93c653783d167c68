import { messageOf } from "@bulrush/base";
import type { Family } from "@bulrush/ip";
import { type ChainState, ruleKey } from "@bulrush/nftables";
import type { Log } from "../../../api/handle.ts";
import { chain, commented, type Layer, layered, rule } from "../render/layer.ts";
import { COUNTER, DROP, jump, verdict } from "../render/statements.ts";

/** A chain that only the traffic of one policy, profile or endpoint enters. */
interface GuardedChain {
  /** The policy, profile or endpoint that owns the chain, as shown in logs: for example "policy np/default/web". */
  readonly object: string;
  readonly layer: Layer;
  /** The chain name without the layer prefix. */
  readonly name: string;
  /** The chain's IP family. Omit it for a chain that is the same in both families. */
  readonly family?: Family;
  /** A chain to jump to before the fallback drop rule, so that the host remains reachable on its failsafe ports. */
  readonly failsafeChain?: string | undefined;
}

/**
 * Confines a rendering error to the object that caused it. Input is validated before it reaches the dataplane, so such
 * an error is a bug. Unguarded, it would block every policy update on the host, because they share one transaction.
 */
export class RenderGuard {
  readonly #errors = new Map<string, string>();

  /** Returns the rendered chain, or a chain that drops all traffic if it cannot be rendered or compiled. */
  render({ failsafeChain, family, layer, name, object }: GuardedChain, render: () => ChainState): ChainState {
    try {
      const rendered = render();
      // Compile each rule now, so that an error can be attributed to its policy, profile or endpoint. The result is
      // cached and reused when the transaction is planned.
      for (const renderedRule of rendered.rules) ruleKey(renderedRule, family === 6 ? "ip6" : "ip");
      return rendered;
    } catch (error) {
      this.#errors.set(object, messageOf(error));
      const failsafe = failsafeChain === undefined ? [] : [rule(jump(layered(layer, failsafeChain)))];
      return chain(layer, name, [...failsafe, commented("Failed to render rules", COUNTER, verdict(DROP))]);
    }
  }

  /** Logs one error for each policy, profile or endpoint that failed to render since the last call. */
  report(log: Log): void {
    for (const [object, error] of this.#errors)
      log("error", "Failed to render rules; dropping the object's traffic", { object, error });
    this.#errors.clear();
  }
}
