/** Indexes the applied policies once, so that the drafts of all namespaces share the work that grows with the cluster. */
import { convertResources } from "@bulrush/convert";
import type { Resource, Update } from "@bulrush/model";
import { Replayer } from "../replay/replayer.ts";
import { DRAFT_LABEL } from "./policy-yaml.ts";
import type { KnownState } from "./surroundings.ts";

export interface AppliedPolicies {
  /** The policies of every kind, by namespace. */
  readonly resources: ReadonlyMap<string | undefined, readonly Resource[]>;
  /** The drafts that are in effect. */
  readonly drafts: ReadonlyMap<Resource, Update>;
  /** The other policies by namespace, and the global ones under "". */
  readonly others: ReadonlyMap<string | undefined, readonly Update[]>;
  /** Replays flows against the whole state. */
  readonly current: Replayer;
  readonly onlyDrafts: Replayer;
  readonly withoutDrafts: Replayer;
}

export function appliedPolicies(state: KnownState): AppliedPolicies {
  const policies = state.resources.filter(({ resource }) => resource.kind.endsWith("Policy"));
  const byPath = new Map(state.updates.map((update) => [update.path, update]));
  const drafts = new Map<Resource, Update>();
  for (const entry of policies) {
    if (!isDraft(entry.resource)) continue;
    for (const { key, path } of convertResources([entry]).updates) {
      const stored = key.type === "Policy" ? byPath.get(path) : undefined;
      if (stored !== undefined) drafts.set(entry.resource, stored);
    }
  }
  const drafted = new Set(drafts.values());
  const others = state.updates.filter((update) => !drafted.has(update));
  const current = new Replayer(state);
  const resources = policies.map(({ resource }) => resource);
  return {
    resources: Map.groupBy(resources, ({ metadata }) => metadata.namespace),
    drafts,
    others: Map.groupBy(others, ({ key }) => (key.type === "Policy" ? key.namespace : undefined)),
    current,
    onlyDrafts: new Replayer({
      updates: state.updates.filter((each) => each.key.type !== "Policy" || drafted.has(each)),
    }),
    withoutDrafts: drafted.size === 0 ? current : new Replayer({ updates: others }),
  };
}

/** Returns whether a resource is a policy that `suggest` drafted. */
export function isDraft({ kind, metadata }: Resource): boolean {
  return kind === "NetworkPolicy" && metadata.labels?.[DRAFT_LABEL.key] === DRAFT_LABEL.value;
}
