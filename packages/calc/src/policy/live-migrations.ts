import { compareStrings } from "@bulrush/base";
import type { Resource, WorkloadEndpointKey } from "@bulrush/model";
import { tryParseSelector } from "@bulrush/selector";
import type { IndexedItem, IndexedSelector } from "../labels/indexed.ts";
import type { LabelKeys } from "../labels/label-set.ts";
import { compileSelector, type MatchNode, matches } from "../labels/match-node.ts";
import type { ComputedData } from "./endpoint-message.ts";

/** Identifies a workload, or one of its interfaces if `endpoint` is set. */
interface Reference {
  readonly hostname: string;
  readonly orchestrator: string;
  readonly workload: string;
  readonly endpoint: string | undefined;
}

/** The LiveMigration fields that determine workload roles. */
interface Migration {
  readonly uid: string;
  readonly source: Reference | undefined;
  readonly target: Reference | undefined;
  readonly selector: MatchNode | undefined;
}

/** The ways a VM live migration can match a workload, in decreasing precedence. */
const MATCH_KINDS = ["selected", "target", "source"] as const;

/** Pod labels that contain the VM name. The label used depends on the KubeVirt version. */
const VM_NAME_LABELS = ["vmi.kubevirt.io/id", "vm.kubevirt.io/name"];

/**
 * Tracks VM live migrations and derives each workload's role. A match by target selector takes precedence over a named
 * target, which takes precedence over a named source. Ties go to the migration with the greatest UID.
 */
export class LiveMigrations {
  readonly #keys: LabelKeys;
  readonly #migrations = new Map<string, Migration>();

  constructor(keys: LabelKeys) {
    this.#keys = keys;
  }

  get size(): number {
    return this.#migrations.size;
  }

  /** Stores a VM's LiveMigration resource; `undefined` removes it. Malformed fields are treated as absent. */
  set(path: string, resource: Resource | undefined): void {
    if (resource === undefined) this.#migrations.delete(path);
    else this.#migrations.set(path, this.#parse(resource));
  }

  /** Returns a workload's live migration fields, or an empty object if it is not part of a migration. */
  dataOf(
    key: WorkloadEndpointKey,
    labels: ReadonlyMap<string, string>,
    item: IndexedItem<IndexedSelector>,
  ): Pick<ComputedData, "live_migration_role" | "live_migration_uid" | "live_migration_vmi_name"> {
    for (const matchKind of MATCH_KINDS) {
      let uid: string | undefined;
      for (const migration of this.#migrations.values()) {
        if (!matchesWorkload(migration, matchKind, key, item)) continue;
        if (uid === undefined || compareStrings(uid, migration.uid) < 0) uid = migration.uid;
      }
      if (uid === undefined) continue;
      const vmName = VM_NAME_LABELS.map((label) => labels.get(label)).find((name) => name !== undefined);
      return {
        live_migration_role: matchKind === "source" ? "source" : "target",
        live_migration_uid: uid,
        ...(vmName !== undefined && { live_migration_vmi_name: vmName }),
      };
    }
    return {};
  }

  #parse({ metadata, spec }: Resource): Migration {
    const source = getField(spec, "Source");
    const target = getField(spec, "Target");
    const text = getField(target, "Selector");
    const parsed = typeof text === "string" ? tryParseSelector(text) : undefined;
    return {
      uid: metadata.uid ?? "",
      source:
        parseReference(getField(source, "Workload"), false) ??
        parseReference(getField(source, "WorkloadEndpoint"), true),
      target: parseReference(getField(target, "WorkloadEndpoint"), true),
      selector: parsed?.ok === true ? compileSelector(parsed.selector.root, this.#keys) : undefined,
    };
  }
}

function matchesWorkload(
  migration: Migration,
  matchKind: (typeof MATCH_KINDS)[number],
  key: WorkloadEndpointKey,
  item: IndexedItem<IndexedSelector>,
): boolean {
  if (matchKind === "selected") return migration.selector !== undefined && matches(migration.selector, item);
  const ref = migration[matchKind];
  if (ref === undefined) return false;
  if (ref.orchestrator !== key.orchestrator || ref.workload !== key.workload) return false;
  if (ref.endpoint !== undefined && ref.endpoint !== key.endpoint) return false;
  // Ignore the hostname for pods: their IDs are unique in the cluster, and they may not be scheduled yet.
  return ref.orchestrator === "k8s" || ref.hostname === key.hostname;
}

function parseReference(value: unknown, withEndpoint: boolean): Reference | undefined {
  const text = (name: string): string => {
    const field = getField(value, name);
    return typeof field === "string" ? field : "";
  };
  const workload = text("WorkloadID");
  if (workload === "") return undefined;
  const endpoint = withEndpoint ? text("EndpointID") : undefined;
  return { hostname: text("Hostname"), orchestrator: text("OrchestratorID"), workload, endpoint };
}

function getField(value: unknown, field: string): unknown {
  return typeof value === "object" && value !== null ? (value as Readonly<Record<string, unknown>>)[field] : undefined;
}
