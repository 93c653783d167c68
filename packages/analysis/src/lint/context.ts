import type { ManifestResource } from "@bulrush/convert";
import type { PolicyView } from "./policy-view.ts";
import type { LintInventory } from "./inventory.ts";

/** The input to lint checks: all valid resources, in manifest and converted form. */
export interface LintContext {
  readonly resources: readonly ManifestResource[];
  readonly policies: readonly PolicyView[];
  readonly inventory: LintInventory;
}
