/**
 * A default-deny policy breaks connections that nobody decided to deny, and a drafted Allow rule repairs them. But that
 * rule would also override a Deny rule that comes after it, which the default deny hides from a plain replay. This
 * module replays a flow with those defaults lifted, so that every Deny rule on its path is reached.
 */
import { type Tier, type Update } from "@bulrush/model";
import type { RecordedFlow } from "@bulrush/proto/flows";
import { inEveryCase } from "../replay/cases.ts";
import { isDenyingStage, Replayer, type Stage } from "../replay/replayer.ts";

export class Repair {
  readonly #current: Replayer;
  readonly #withoutDefaults: Replayer;

  constructor(updates: readonly Update[], current: Replayer) {
    this.#current = current;
    this.#withoutDefaults = new Replayer({ updates: withoutDefaultDenies(updates) });
  }

  /** Returns whether drafted Allow rules are certainly all that a flow needs, at both ends. */
  lacksOnlyAllow(flow: RecordedFlow): boolean {
    const { results, isComplete } = inEveryCase((cases) => {
      const isDeniedByHost = this.#current.stages(flow, cases).filter(isHostStage).some(isDenyingStage);
      return isDeniedByHost || this.#withoutDefaults.stages(flow, cases).some(isDenyingStage);
    });
    return isComplete && !results.includes(true);
  }

  /** Returns whether the pod at the other end certainly denies a flow, for another reason than a missing Allow rule. */
  isDeniedByPeer(flow: RecordedFlow): boolean {
    const { results, isComplete } = inEveryCase((cases) => {
      const denials = this.#withoutDefaults.stages(flow, cases).filter(isDenyingStage);
      return denials.some((stage) => !stage.isOwn && !isHostStage(stage));
    });
    return isComplete && !results.includes(false);
  }
}

/** Returns a state in which the tier of the drafts and all later ones end in Pass. */
export function withoutDefaultDenies(updates: readonly Update[]): Update[] {
  const draftTier = updates.find(({ key }) => key.type === "Tier" && key.name === "default");
  const draftOrder = orderOf(draftTier);
  return updates.map((update): Update => {
    // The default deny of an earlier tier applies before any drafted rule.
    if (update.key.type !== "Tier" || orderOf(update) < draftOrder) return update;
    return { ...update, value: { ...(update.value as Tier), defaultAction: "Pass" } };
  });
}

function orderOf(tier: Update | undefined): number {
  return (tier?.value as Tier | undefined)?.order ?? Infinity;
}

function isHostStage({ result }: Stage): boolean {
  return "endpoint" in result;
}
