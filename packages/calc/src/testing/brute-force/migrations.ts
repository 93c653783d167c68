import type { WorkloadEndpoint, WorkloadEndpointKey } from "@bulrush/model";
import type { DataplaneWorkloadEndpoint } from "@bulrush/proto";
import { resourcesOf, type View } from "./contents.ts";
import { naiveMatch } from "./naive-selector.ts";

interface Identifier {
  readonly Hostname: string;
  readonly OrchestratorID: string;
  readonly WorkloadID: string;
  readonly EndpointID?: string;
}

interface MigrationSpec {
  readonly Source?: { readonly Workload?: Identifier; readonly WorkloadEndpoint?: Identifier };
  readonly Target?: { readonly Selector?: string; readonly WorkloadEndpoint?: Identifier };
}

/**
 * Returns a workload's expected live migration fields. The order of precedence is target selector, named target, then
 * named source. Ties go to the migration with the greatest UID.
 */
export function expectedMigration(
  view: View,
  key: WorkloadEndpointKey,
  value: WorkloadEndpoint,
  labels: ReadonlyMap<string, string>,
): Partial<DataplaneWorkloadEndpoint> {
  const migrations = resourcesOf(view.contents, "LiveMigration").map(([, { metadata, spec }]) => ({
    uid: metadata.uid ?? "",
    spec: (spec ?? {}) as MigrationSpec,
  }));
  const identifiesEndpoint = (id: Identifier | undefined): boolean =>
    id !== undefined &&
    id.OrchestratorID === key.orchestrator &&
    id.WorkloadID === key.workload &&
    (id.EndpointID === undefined || id.EndpointID === key.endpoint) &&
    // Pod IDs are unique across hosts, so the hostname is ignored.
    (key.orchestrator === "k8s" || id.Hostname === key.hostname);
  const matchers: readonly (readonly ["target" | "source", (spec: MigrationSpec) => boolean])[] = [
    ["target", ({ Target }) => Target?.Selector !== undefined && naiveMatch(Target.Selector, labels)],
    ["target", ({ Target }) => identifiesEndpoint(Target?.WorkloadEndpoint)],
    ["source", ({ Source }) => identifiesEndpoint(Source?.Workload) || identifiesEndpoint(Source?.WorkloadEndpoint)],
  ];
  for (const [role, matches] of matchers) {
    const uid = migrations
      .filter(({ spec }) => matches(spec))
      .map((migration) => migration.uid)
      .sort()
      .at(-1);
    if (uid === undefined) continue;
    const vmName = value.labels.get("vmi.kubevirt.io/id") ?? value.labels.get("vm.kubevirt.io/name");
    return {
      live_migration_role: role,
      live_migration_uid: uid,
      ...(vmName !== undefined && { live_migration_vmi_name: vmName }),
    };
  }
  return {};
}
