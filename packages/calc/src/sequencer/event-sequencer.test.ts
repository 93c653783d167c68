import assert from "node:assert/strict";
import { test } from "node:test";
import type { ConfigUpdate, Encapsulation, GlobalBGPConfigUpdate } from "@bulrush/proto";
import { parseSelector } from "@bulrush/selector";
import type { CalcMessage } from "../graph/message.ts";
import { ActiveIpSet } from "../sets/active-ip-set.ts";
import { selectorSet } from "../sets/ip-set-spec.ts";
import { EventSequencer } from "./event-sequencer.ts";
import type { PendingTable } from "./pending-table.ts";

class Harness {
  #messages: CalcMessage[] = [];
  readonly sequencer = new EventSequencer((message) => void this.#messages.push(message));

  flush(): CalcMessage[] {
    this.#messages = [];
    this.sequencer.flush();
    return this.#messages;
  }

  names(): string[] {
    return this.flush().map((message) => message.msg);
  }

  set(text: string): ActiveIpSet {
    return new ActiveIpSet(selectorSet(parseSelector(text)), this.sequencer.ipSets);
  }
}

/**
 * Returns each of the EventSequencer's buffers of unsent changes, with the prefix of the message types that it emits.
 */
function everyTable(sequencer: EventSequencer): [PendingTable<unknown, unknown>, string][] {
  const tables = [
    [sequencer.policies, "ActivePolicy"],
    [sequencer.profiles, "ActiveProfile"],
    [sequencer.workloads, "WorkloadEndpoint"],
    [sequencer.hosts, "HostEndpoint"],
    [sequencer.serviceAccounts, "ServiceAccount"],
    [sequencer.namespaces, "Namespace"],
    [sequencer.routes, "Route"],
    [sequencer.vteps, "VXLANTunnelEndpoint"],
    [sequencer.wireguard, "WireguardEndpoint"],
    [sequencer.wireguardV6, "WireguardEndpointV6"],
    [sequencer.hostMetadata, "HostMetadata"],
    [sequencer.pools, "IPAMPool"],
    [sequencer.services, "Service"],
  ];
  return tables as unknown as [PendingTable<unknown, unknown>, string][];
}

test("flush() adds dependencies first and removes them last", () => {
  const harness = new Harness();
  const { sequencer } = harness;
  const [retained, removed, added] = [harness.set("has(a)"), harness.set("has(b)"), harness.set("has(c)")];
  sequencer.ipSets.onSetAdded(retained);
  sequencer.ipSets.onSetAdded(removed);
  for (const [table, name] of everyTable(sequencer)) table.update("old", { msg: `${name}Update` });
  harness.flush();

  // Queue every kind of change, deliberately out of dependency order.
  for (const [table, name] of everyTable(sequencer).reverse()) {
    table.remove("old", { msg: `${name}Remove` });
    table.update("new", { msg: `${name}Update` });
  }
  sequencer.ipSets.onSetRemoved(removed);
  sequencer.ipSets.onSetAdded(added);
  retained.add("10.0.0.1/32");
  sequencer.set({ msg: "GlobalBGPConfigUpdate" } as GlobalBGPConfigUpdate);
  sequencer.set({ msg: "Encapsulation" } as Encapsulation);
  sequencer.set({ msg: "ConfigUpdate" } as ConfigUpdate);
  sequencer.set({ msg: "DatastoreNotReady" });
  assert.deepEqual(harness.names(), [
    "DatastoreNotReady",
    "ConfigUpdate",
    "IPSetUpdate",
    "IPSetDeltaUpdate",
    "ActivePolicyUpdate",
    "ActiveProfileUpdate",
    "WorkloadEndpointUpdate",
    "HostEndpointUpdate",
    "WorkloadEndpointRemove",
    "HostEndpointRemove",
    "ActiveProfileRemove",
    "ActivePolicyRemove",
    "IPSetRemove",
    "ServiceAccountRemove",
    "ServiceAccountUpdate",
    "NamespaceRemove",
    "NamespaceUpdate",
    "RouteRemove",
    "VXLANTunnelEndpointRemove",
    "VXLANTunnelEndpointUpdate",
    "RouteUpdate",
    "WireguardEndpointRemove",
    "WireguardEndpointUpdate",
    "WireguardEndpointV6Remove",
    "WireguardEndpointV6Update",
    "HostMetadataRemove",
    "HostMetadataUpdate",
    "IPAMPoolRemove",
    "IPAMPoolUpdate",
    "Encapsulation",
    "GlobalBGPConfigUpdate",
    "ServiceRemove",
    "ServiceUpdate",
  ]);
  assert.deepEqual(harness.flush(), []);
});

test("flush() coalesces changes to the same object, for every kind", () => {
  const kinds = everyTable(new Harness().sequencer).length;
  for (let i = 0; i < kinds; i++) {
    const harness = new Harness();
    const [table, name] = everyTable(harness.sequencer)[i] ?? assert.fail();
    table.update("x", { msg: "first" });
    table.update("x", { msg: "last" });
    assert.deepEqual(harness.names(), ["last"], `${name}: the last update`);
    table.remove("y", { msg: "removed" });
    table.update("z", { msg: "new" });
    table.remove("z", { msg: "removed" });
    assert.deepEqual(harness.names(), [], `${name}: an unsent object is not removed`);
    table.remove("x", { msg: "removed" });
    table.update("x", { msg: "back" });
    assert.deepEqual(harness.names(), ["back"], `${name}: a recreated object is only updated`);
    table.remove("x", { msg: "removed" });
    assert.deepEqual(harness.names(), ["removed"], name);
    table.remove("x", { msg: "removed" });
    assert.deepEqual(harness.names(), [], `${name}: removed once`);
    table.update("b", { msg: "b" });
    table.update("a", { msg: "a" });
    assert.deepEqual(harness.names(), ["a", "b"], `${name}: in order of id`);
  }
});

test("flush() sends a new IP set in full and later changes as one delta", () => {
  const harness = new Harness();
  const set = harness.set("has(a)");
  harness.sequencer.ipSets.onSetAdded(set);
  set.add("10.0.0.1/32");
  set.add("10.0.0.2/32");
  set.remove("10.0.0.1/32");
  assert.deepEqual(harness.flush(), [{ msg: "IPSetUpdate", id: set.id, members: ["10.0.0.2/32"], type: "NET" }]);
  set.add("10.0.0.3/32");
  set.remove("10.0.0.2/32");
  set.add("10.0.0.4/32");
  set.remove("10.0.0.4/32");
  assert.deepEqual(harness.flush(), [
    {
      msg: "IPSetDeltaUpdate",
      id: set.id,
      added_members: ["10.0.0.3/32"],
      removed_members: ["10.0.0.2/32"],
    },
  ]);
  set.remove("10.0.0.3/32");
  set.add("10.0.0.3/32");
  assert.deepEqual(harness.flush(), [], "changes that cancel out are not sent");
});

test("flush() sends a full update for an IP set that was removed and added again", () => {
  const harness = new Harness();
  const set = harness.set("has(a)");
  harness.sequencer.ipSets.onSetAdded(set);
  set.add("10.0.0.1/32");
  harness.flush();
  set.add("10.0.0.9/32");
  harness.sequencer.ipSets.onSetRemoved(set);
  const recreated = harness.set("has(a)");
  harness.sequencer.ipSets.onSetAdded(recreated);
  recreated.add("10.0.0.2/32");
  assert.deepEqual(harness.flush(), [{ msg: "IPSetUpdate", id: set.id, members: ["10.0.0.2/32"], type: "NET" }]);
  harness.sequencer.ipSets.onSetRemoved(recreated);
  const third = harness.set("has(a)");
  harness.sequencer.ipSets.onSetAdded(third);
  harness.sequencer.ipSets.onSetRemoved(third);
  assert.deepEqual(harness.names(), ["IPSetRemove"]);
});

test("out-of-order IP set calls throw", () => {
  const harness = new Harness();
  const set = harness.set("has(a)");
  const { ipSets } = harness.sequencer;
  assert.throws(() => set.add("10.0.0.1/32"), /not known/);
  assert.throws(() => ipSets.onSetRemoved(set), /not known/);
  ipSets.onSetAdded(set);
  assert.throws(() => ipSets.onSetAdded(set), /added twice/);
  harness.flush();
  assert.throws(() => ipSets.onSetAdded(set), /already sent/);
  ipSets.onSetRemoved(set);
  assert.throws(() => ipSets.onSetRemoved(set), /not known/);
});
