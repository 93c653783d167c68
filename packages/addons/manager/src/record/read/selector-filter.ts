/** The advice webhook has a deadline, and most flows of a namespace do not concern the policy under review. */
import { NAMESPACE_LABEL, type StringMap } from "@bulrush/model";
import { parseSelector } from "@bulrush/selector";
import type { Database } from "../storage/database.ts";
import { isOneOf, loadRows } from "../storage/sql.ts";

/** Leaves out the flows in which every label set of both ends has a value that all selectors exclude. */
export async function keepSelectable(
  db: Database,
  flowIds: readonly number[],
  selectors: readonly string[],
): Promise<number[]> {
  const restrictions = selectors.map((selector) => parseSelector(selector).restrictions);
  const ends = await db
    .selectFrom("flow_ends")
    .select(["flow_id", "label_set_id"])
    .where(isOneOf(db, "flow_id", flowIds))
    .execute();
  const labelSetIds = ends.flatMap(({ label_set_id }) => label_set_id ?? []);
  const excludedIds = new Set<string | null>();
  for (const row of await loadRows(db, "label_sets", "id", labelSetIds)) {
    const labels = Object.entries({
      ...(JSON.parse(row.labels ?? "{}") as StringMap),
      [NAMESPACE_LABEL]: row.namespace,
    });
    const isExcluded = restrictions.every((byLabel) =>
      labels.some(([name, value]) => byLabel.get(name)?.mustHaveOneOfValues?.includes(value) === false),
    );
    if (isExcluded) excludedIds.add(row.id);
  }
  return ends.filter(({ label_set_id }) => !excludedIds.has(label_set_id)).map(({ flow_id }) => flow_id);
}
