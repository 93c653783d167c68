import assert from "node:assert/strict";
import { test } from "node:test";
import type { Resource } from "@bulrush/model";
import { convertMigration } from "./live-migration.ts";

function migration(
  phase: string,
  fields: { readonly vmiName?: string; readonly uid?: string; readonly state?: object } = {},
): Resource {
  const { vmiName = "db", uid = "u-1", state } = fields;
  return {
    apiVersion: "kubevirt.io/v1",
    kind: "VirtualMachineInstanceMigration",
    metadata: { name: "m", namespace: "vms", uid, resourceVersion: "5" },
    spec: { vmiName },
    status: { phase, ...(state !== undefined && { migrationState: state }) },
  };
}

for (const phase of ["Scheduling", "Scheduled", "PreparingTarget", "TargetReady", "Running", "Failed"]) {
  test(`convertMigration() returns the target pod selector in phase ${phase}`, () => {
    assert.deepEqual(convertMigration(migration(phase)), {
      apiVersion: "projectcalico.org/v3",
      kind: "LiveMigration",
      metadata: { name: "m", namespace: "vms", uid: "u-1", resourceVersion: "5" },
      spec: {
        Target: {
          Selector:
            "(vmi.kubevirt.io/id == 'db' || vm.kubevirt.io/name == 'db') && kubevirt.io/migrationJobUID == 'u-1' && projectcalico.org/namespace == 'vms'",
        },
      },
    });
  });
}

test("convertMigration() identifies the source pod", () => {
  const state = { sourcePod: "virt-launcher-db-x", sourceNode: "node-1" };
  const { Source } = (convertMigration(migration("Running", { state }))?.spec ?? {}) as { readonly Source?: unknown };
  assert.deepEqual(Source, {
    Workload: { Hostname: "node-1", OrchestratorID: "k8s", WorkloadID: "vms/virt-launcher-db-x" },
  });
});

for (const [description, resource] of [
  ["that is pending", migration("Pending")],
  ["that has succeeded", migration("Succeeded")],
  ["without a phase", migration("")],
  ["without a VMI name", migration("Running", { vmiName: "" })],
  ["with a quote in its VMI name", migration("Running", { vmiName: "a' || all() || 'b" })],
  ["without a UID", migration("Running", { uid: "" })],
] as const) {
  test(`convertMigration() skips a migration ${description}`, () => {
    assert.equal(convertMigration(resource), undefined);
  });
}
