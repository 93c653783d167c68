import { CALICO_V3, isObject, type JsonObject, namespaceTerm, type Resource } from "@bulrush/model";

/**
 * The KubeVirt migration phases that produce a LiveMigration. Failed is included so that the migration can be rolled
 * back.
 */
const PHASES: ReadonlySet<string> = new Set([
  "Scheduling",
  "Scheduled",
  "PreparingTarget",
  "TargetReady",
  "WaitingForSync",
  "Synchronizing",
  "Running",
  "Failed",
]);

function objectAt(object: JsonObject, field: string): JsonObject {
  const value = object[field];
  return isObject(value) ? value : {};
}

function stringAt(object: JsonObject, field: string): string {
  const value = object[field];
  return typeof value === "string" ? value : "";
}

/**
 * Converts a KubeVirt VirtualMachineInstanceMigration to a v3 LiveMigration, which identifies the source pod and
 * selects the target pod. The spec fields are capitalized, as Calico serializes them.
 * @returns Undefined if the migration has not started, has succeeded, or lacks a UID or a valid VMI name.
 */
export function convertMigration(migration: Resource): Resource | undefined {
  const { namespace = "", name, uid = "", resourceVersion, creationTimestamp } = migration.metadata;
  const spec = isObject(migration.spec) ? migration.spec : {};
  const status = isObject(migration.status) ? migration.status : {};
  const vmiName = stringAt(spec, "vmiName");
  // Validate the VMI name and UID, because a quote in them would allow selector injection.
  if (!PHASES.has(stringAt(status, "phase")) || !/^[a-z0-9][-.a-z0-9]*$/.test(vmiName) || !/^[\w-]+$/.test(uid))
    return undefined;
  const state = objectAt(status, "migrationState");
  const sourcePod = stringAt(state, "sourcePod");
  return {
    apiVersion: CALICO_V3,
    kind: "LiveMigration",
    metadata: {
      name,
      namespace,
      uid,
      ...(resourceVersion !== undefined && { resourceVersion }),
      ...(creationTimestamp !== undefined && { creationTimestamp }),
    },
    spec: {
      ...(sourcePod !== "" && {
        Source: {
          Workload: {
            Hostname: stringAt(state, "sourceNode"),
            OrchestratorID: "k8s",
            WorkloadID: `${namespace}/${sourcePod}`,
          },
        },
      }),
      // Restrict the selector to the migration's namespace. Otherwise a pod in another namespace could pose as the
      // migration target by copying its labels.
      Target: { Selector: `${targetSelector(vmiName, uid)} && ${namespaceTerm(namespace)}` },
    },
  };
}

/**
 * Returns a selector for the migration's target pod. The label that holds the VMI name depends on the KubeVirt version.
 */
function targetSelector(vmiName: string, uid: string): string {
  const vmiTerms = ["vmi.kubevirt.io/id", "vm.kubevirt.io/name"].map((label) => `${label} == '${vmiName}'`);
  return `(${vmiTerms.join(" || ")}) && kubevirt.io/migrationJobUID == '${uid}'`;
}
