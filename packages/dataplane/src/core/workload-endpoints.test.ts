import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { workload, workloadRemove } from "../testing/messages.ts";
import { WorkloadEndpoints } from "./workload-endpoints.ts";

describe("WorkloadEndpoints", () => {
  let endpoints: WorkloadEndpoints;
  let changes: string[];

  const owner = (name: string): string | undefined => endpoints.ownerOf(name)?.id.workload;

  beforeEach(() => {
    endpoints = new WorkloadEndpoints();
    changes = [];
    endpoints.onInterfaceChange.add((name) => changes.push(name));
  });

  it("assigns an interface that two endpoints claim to the lower ID, regardless of arrival order", () => {
    endpoints.onUpdate(workload("b", { name: "cali9" }));
    assert.equal(owner("cali9"), "default/b");
    endpoints.onUpdate(workload("a", { name: "cali9" }));
    assert.equal(owner("cali9"), "default/a");
  });

  it("reassigns an interface when its owner is removed or moves to another interface", () => {
    endpoints.onUpdate(workload("a", { name: "cali9" }));
    endpoints.onUpdate(workload("b", { name: "cali9" }));
    endpoints.onUpdate(workload("a", { name: "cali8" }));
    assert.deepEqual([owner("cali8"), owner("cali9")], ["default/a", "default/b"]);
    endpoints.onUpdate(workloadRemove("b"));
    assert.equal(owner("cali9"), undefined);
  });

  it("notifies listeners of each affected interface and ignores the removal of an unknown endpoint", () => {
    endpoints.onUpdate(workload("a", { name: "cali1" }));
    endpoints.onUpdate(workload("a", { name: "cali2" }));
    endpoints.onUpdate(workloadRemove("z"));
    assert.deepEqual(changes, ["cali1", "cali1", "cali2"]);
    assert.equal([...endpoints.all()].length, 1);
  });

  // In projectcalico/felix#1280, one overlong interface name prevented all rules from being programmed.
  it("ignores an invalid interface name until the endpoint is updated with a valid name", () => {
    endpoints.onUpdate(workload("a", { name: "cali890123456789" }));
    endpoints.onUpdate(workload("b", { name: "" }));
    endpoints.onUpdate(workload("c", { name: "caliéééééé" }));
    endpoints.onUpdate(workload("d", { name: "cali89012345678" }));
    assert.deepEqual(["cali890123456789", "", "caliéééééé"].map(owner), [undefined, undefined, undefined]);
    assert.equal(owner("cali89012345678"), "default/d");
    assert.deepEqual([[...endpoints.all()].length, changes], [4, ["cali89012345678"]]);
    endpoints.onUpdate(workload("a", { name: "cali1" }));
    endpoints.onUpdate(workload("d", { name: "cali890123456789" }));
    assert.deepEqual([owner("cali1"), owner("cali89012345678")], ["default/a", undefined]);
    for (const name of ["a", "b", "c", "d"]) endpoints.onUpdate(workloadRemove(name));
    assert.deepEqual([[...endpoints.all()].length, owner("cali1")], [0, undefined]);
  });
});
