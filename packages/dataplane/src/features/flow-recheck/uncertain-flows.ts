import { docsLink } from "@bulrush/base/docs";
import type { ConntrackFlow } from "@bulrush/netlink";
import type { ApplyContext, Host } from "../../core/reconciler.ts";
import type { Uncertain } from "./flow-evaluator.ts";

/** Minimum time between warnings, which every recheck under churn would repeat. */
const WARNING_INTERVAL_MS = 10_000;
/** Maximum number of connections that a warning lists. */
const MAX_EXAMPLES = 5;
/** How long `status` and `wait` mention an uncertain connection. The agent does not learn when it closes. */
const NOTICE_MS = 600_000;

/** Counts, logs and reports the connections that a recheck kept although policy may deny them. */
export class UncertainFlows {
  readonly #host: Host;
  #warnedAtMs = -Infinity;
  /** The connections since the last warning. */
  #unlogged = { flows: 0, examples: [] as string[] };
  #last: { readonly example: string; readonly untilMs: number } | undefined;

  constructor(host: Host) {
    this.#host = host;
  }

  add({ original, protocol, reply, tcp }: ConntrackFlow, { uncertainty }: Uncertain): void {
    this.#host.counters.uncertainFlows++;
    const example = `${original.source} to ${reply.source}, protocol ${protocol}, port ${reply.sourcePort ?? "none"}: ${uncertainty}`;
    if (this.#unlogged.flows < MAX_EXAMPLES) this.#unlogged.examples.push(example);
    this.#unlogged.flows++;
    if (tcp?.isClosed !== true) this.#last = { example, untilMs: this.#host.clock.monotonicMs() + NOTICE_MS };
  }

  warn(context: ApplyContext): void {
    if (this.#unlogged.flows === 0) return;
    const dueMs = this.#warnedAtMs + WARNING_INTERVAL_MS;
    if (context.nowMs < dueMs) return context.requeueAt(dueMs);
    context.log("warn", "Kept connections that policy may deny", this.#unlogged);
    this.#warnedAtMs = context.nowMs;
    this.#unlogged = { flows: 0, examples: [] };
  }

  /** Adds the notice for a recent connection. Call it once in every apply. */
  report(context: ApplyContext): void {
    const last = this.#last;
    if (last === undefined || context.nowMs >= last.untilMs) return;
    context.requeueAt(last.untilMs);
    context.notices.push({
      kind: "ConnectionsKept",
      subject: this.#host.config.FelixHostname,
      message: `Kept connections that policy may deny, such as ${last.example}`,
      remedy: `See ${docsLink("how-to/change-policy.md#uncertain-verdicts")}`,
    });
  }
}
