import type { ManifestResource } from "@bulrush/convert";
import type { KnownPolicy, PolicyView } from "./policy-view.ts";
import type { LintInventory, StoredObjects } from "./inventory.ts";

/** The input to lint checks: all valid resources, in manifest and converted form. */
export interface LintContext {
  readonly resources: readonly ManifestResource[];
  readonly policies: readonly PolicyView[];
  /** `policies`, followed by the stored policies. */
  readonly knownPolicies: readonly KnownPolicy[];
  readonly stored: StoredObjects["values"];
  readonly inventory: LintInventory;
}
