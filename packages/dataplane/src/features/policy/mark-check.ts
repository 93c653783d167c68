import type { RoutingRule } from "@bulrush/netlink";
import type { ToDataplane } from "@bulrush/proto";
import type { PodNotice } from "../../api/protection.ts";
import type { DataplaneConfig } from "../../config/dataplane-config.ts";
import type { ApplyContext, Reconciler } from "../../core/reconciler.ts";
import { enabledFamilies } from "../../kernel/kernel-support.ts";

/**
 * Reports the routing rules of other programs that the ruleset's packet marks disturb. A mask that merely covers our
 * bits is harmless, because they are clear when a packet is routed. That leaves two cases:
 *
 * - The rule's value has one of our bits, so its program sets a bit that the ruleset reads and clears.
 * - Untracked or pre-DNAT policy takes the accept mark through routing, where a rule needs that bit to be clear.
 */
export class MarkCheck implements Reconciler {
  readonly #config: DataplaneConfig;
  /** IDs of the host endpoints that have untracked or pre-DNAT policy. */
  readonly #early = new Set<string>();
  #rules: readonly RoutingRule[] | undefined;

  constructor(config: DataplaneConfig) {
    this.#config = config;
  }

  onUpdate(message: ToDataplane): void {
    if (message.msg !== "HostEndpointUpdate" && message.msg !== "HostEndpointRemove") return;
    const tiers =
      "endpoint" in message ? [...message.endpoint.untracked_tiers, ...message.endpoint.pre_dnat_tiers] : [];
    if (tiers.length > 0) this.#early.add(message.id);
    else this.#early.delete(message.id);
  }

  queueResync(): void {
    this.#rules = undefined;
  }

  apply(context: ApplyContext): void {
    const { accept, all } = this.#config.marks;
    this.#rules ??= enabledFamilies(this.#config).flatMap((family) => {
      try {
        return context.kernel.routes.rules(family);
      } catch {
        // A kernel without policy routing has no rules. After any other error, the next refresh lists them again.
        return [];
      }
    });
    const overlap = this.#rules.find(
      ({ invert, mark }) =>
        mark !== undefined &&
        ((mark.value & mark.mask & all) !== 0 || (this.#early.size > 0 && !invert && (mark.mask & accept) !== 0)),
    );
    if (overlap !== undefined) context.notices.push(notice(overlap, all));
  }
}

function notice({ mark, priority }: RoutingRule, bits: number): PodNotice {
  const hex = (value = 0): string => `0x${value.toString(16)}`;
  return {
    kind: "MarkOverlap",
    subject: `ip rule ${priority}`,
    message: `Routing rule ${priority} matches fwmark ${hex(mark?.value)}/${hex(mark?.mask)}, which overlaps the agent's mark bits ${hex(bits)}`,
    remedy: "Set NftablesMarkMask to bits that no other program uses, or narrow the mask of the rule",
  };
}
