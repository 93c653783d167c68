import { nearestName } from "@bulrush/base";
import { BUILT_IN_TIERS, type FieldPath, isObject, type Tier, UNKNOWN_ORDER } from "@bulrush/model";
import { intendedName } from "./spelling.ts";

/**
 * Returns the fallback for an invalid v3 tier spec or v1 tier. An invalid, misspelled or misindented order becomes
 * {@link UNKNOWN_ORDER}, unless the tier is built in. An invalid default action becomes Deny, unless it is a misspelling of Pass.
 */
export function failClosedTier(name: string, input: unknown, invalid: readonly FieldPath[]): Tier {
  const fields = isObject(input) ? input : {};
  const isOrderValid =
    isObject(input) && !invalid.some((path) => nearestName(String(path.at(-1) ?? "order"), ["order"]));
  const order = isOrderValid ? fields["order"] : (BUILT_IN_TIERS[name]?.order ?? UNKNOWN_ORDER);
  return {
    ...(typeof order === "number" && { order }),
    defaultAction: intendedName(fields["defaultAction"], "Pass") ? "Pass" : "Deny",
  };
}
