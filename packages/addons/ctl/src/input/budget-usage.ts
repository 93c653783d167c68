import {
  type Budget,
  type BudgetLedger,
  COUNTS,
  formatUse,
  isCharged,
  type ManifestResource,
  nearBudgetIssues,
  type Problem,
  problemOf,
  resourceIdOf,
} from "@bulrush/convert";
import { lookupKind } from "@bulrush/model";

/** The share of a count from which a namespace's usage is shown without being asked for. */
const NOTABLE_SHARE = 0.01;

/** The use of one namespace's budget by the input. */
export interface NamespaceUsage {
  /** The namespace's first policy or NetworkSet, with which the usage is reported. */
  readonly entry: ManifestResource;
  readonly namespace: string;
  readonly used: Budget;
  readonly limit: Budget;
}

/** Returns the usage of the namespaces that have policies or NetworkSets. Unless `all` is set, omits the small ones. */
export function budgetUsage(
  resources: readonly ManifestResource[],
  ledger: BudgetLedger,
  all: boolean,
): NamespaceUsage[] {
  const usages = new Map<string, NamespaceUsage>();
  for (const entry of resources) {
    const { apiVersion, kind, metadata } = entry.resource;
    const info = lookupKind(apiVersion, kind);
    const { namespace = "" } = metadata;
    if (info && isCharged(info.listedAs) && !usages.has(namespace))
      usages.set(namespace, { entry, namespace, used: ledger.usageOf(namespace), limit: ledger.budget });
  }
  return [...usages.values()].filter(
    ({ used, limit }) => all || COUNTS.some((c) => used[c] >= NOTABLE_SHARE * limit[c]),
  );
}

/** Returns the warnings for a namespace that is close to its budget. */
export function usageWarnings({ entry, namespace, used, limit }: NamespaceUsage): Problem[] {
  const subject = resourceIdOf(entry.resource);
  return nearBudgetIssues(namespace, used, limit).map((issue) => problemOf(subject, issue, entry.source));
}

export function formatUsage({ namespace, used, limit }: NamespaceUsage): string {
  return `Budget of namespace ${namespace}: ${COUNTS.map((count) => formatUse(count, used[count], limit[count])).join(", ")}`;
}
