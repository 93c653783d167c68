import assert from "node:assert/strict";
import type { Resource } from "@bulrush/model";
import { labelMap, profileLabels, workload } from "../testing/fixtures.ts";
import { HOST, type KV } from "../testing/harness.ts";
import type { NormalizedState } from "../testing/normalized-state.ts";
import { sequence } from "../testing/sequence.ts";

function migration(name: string, uid: string, spec: object): KV {
  const value: Resource = {
    apiVersion: "projectcalico.org/v3",
    kind: "LiveMigration",
    metadata: { name, namespace: "vms", uid },
    spec,
  };
  return { key: { type: "Resource", kind: "LiveMigration", namespace: "vms", name }, value };
}

const pod = (name: string, labels: Record<string, string> = {}, profiles: readonly string[] = []): KV => {
  const { key, value } = workload(name, { labels: labelMap(labels), profile_ids: profiles });
  return { key: { ...key, orchestrator: "k8s" } as KV["key"], value };
};
const workloadRef = (workloadId: string, overrides: object = {}): object => ({
  Hostname: "elsewhere",
  OrchestratorID: "k8s",
  WorkloadID: workloadId,
  ...overrides,
});
const sourceSpec = (workloadId: string): object => ({ Source: { Workload: workloadRef(workloadId) } });

/** Returns an assertion on the migration role, UID and VM name of each endpoint, keyed by `workload/endpoint`. */
const expectRoles = (expected: Readonly<Record<string, string>>) => (actual: NormalizedState) => {
  const found = Object.entries(actual.workloads).flatMap(([id, endpoint]) => {
    const { live_migration_role, live_migration_uid, live_migration_vmi_name } = endpoint as Readonly<
      Record<string, string | undefined>
    >;
    const fields = [live_migration_role, live_migration_uid, live_migration_vmi_name].filter(
      (field) => field !== undefined,
    );
    return fields.length === 0 ? [] : [[id.split("/").slice(1).join("/"), fields.join(" ")]];
  });
  assert.deepEqual(Object.fromEntries(found), expected);
};

const VM_LABELS = { "vm.kubevirt.io/name": "vm" };

sequence("assigns live migration roles to workloads", [
  {
    name: "a source pod includes all its endpoints, regardless of hostname",
    kvs: [pod("old"), pod("old/two"), pod("other"), migration("m", "u1", sourceSpec("old"))],
    expect: { also: expectRoles({ "old/ep": "source u1", "old/two": "source u1" }) },
  },
  {
    name: "source identified by endpoint",
    kvs: [
      pod("old"),
      pod("old/two"),
      migration("m", "u1", { Source: { WorkloadEndpoint: workloadRef("old", { EndpointID: "two" }) } }),
    ],
    expect: { also: expectRoles({ "old/two": "source u1" }) },
  },
  {
    name: "target selected by inherited labels, with its VM name",
    kvs: [
      profileLabels("p", { job: "u1" }),
      pod("new", VM_LABELS, ["p"]),
      pod("old", { "vmi.kubevirt.io/id": "vm-id", ...VM_LABELS }),
      migration("m", "u1", { ...sourceSpec("old"), Target: { Selector: "job == 'u1'" } }),
    ],
    expect: { also: expectRoles({ "new/ep": "target u1 vm", "old/ep": "source u1 vm-id" }) },
  },
  {
    name: "target identified by endpoint",
    kvs: [pod("new"), migration("m", "u1", { Target: { WorkloadEndpoint: workloadRef("new", { EndpointID: "ep" }) } })],
    expect: { also: expectRoles({ "new/ep": "target u1" }) },
  },
  {
    name: "precedence is selected target, named target, source, then greatest UID",
    kvs: [
      pod("a", { job: "x" }),
      pod("b"),
      pod("c"),
      migration("m1", "u3", {
        ...sourceSpec("a"),
        Target: { WorkloadEndpoint: workloadRef("b", { EndpointID: "ep" }) },
      }),
      migration("m2", "u2", {
        ...sourceSpec("b"),
        Target: { WorkloadEndpoint: workloadRef("a", { EndpointID: "ep" }) },
      }),
      migration("m3", "u1", { ...sourceSpec("c"), Target: { Selector: "job == 'x'" } }),
      migration("m4", "u9", sourceSpec("c")),
      migration("m5", "u4", sourceSpec("c")),
    ],
    expect: { also: expectRoles({ "a/ep": "target u1", "b/ep": "target u3", "c/ep": "source u9" }) },
  },
  {
    name: "a non-Kubernetes workload must also match the hostname",
    kvs: [
      workload("vm", {}),
      workload("away", {}),
      migration("m1", "u1", { Source: { Workload: { Hostname: HOST, OrchestratorID: "orch", WorkloadID: "vm" } } }),
      migration("m2", "u2", { Source: { Workload: workloadRef("away", { OrchestratorID: "orch" }) } }),
    ],
    expect: { also: expectRoles({ "vm/ep": "source u1" }) },
  },
  {
    name: "malformed migrations match no workload",
    kvs: [
      pod("a", { job: "x" }),
      migration("m1", "u1", { Target: { Selector: "job ==" } }),
      migration("m2", "u2", { Source: { Workload: "a" }, Target: [] }),
      migration("m3", "u3", {}),
    ],
    expect: { also: expectRoles({}) },
  },
  { name: "all migrations deleted", kvs: [pod("old"), pod("a", { job: "x" })], expect: { also: expectRoles({}) } },
]);
