import { type ComplianceCase, FORWARD, offload, T } from "./fixture.ts";

/** A device that every network namespace has. */
const DEVICE = "lo";

const EMPTY = { name: "f", devices: [] };
const WITH_DEVICE = { name: "f", devices: [DEVICE] };

export const FLOWTABLE_CASES: readonly ComplianceCase[] = [
  { name: "add-flowtable without devices succeeds", run: (tx) => tx.addFlowtable(T, EMPTY) },
  { name: "add-flowtable with a device succeeds", run: (tx) => tx.addFlowtable(T, WITH_DEVICE) },
  {
    name: "add-flowtable adds devices to an existing flowtable",
    before: (tx) => tx.addFlowtable(T, EMPTY),
    run: (tx) => tx.addFlowtable(T, WITH_DEVICE),
  },
  {
    name: "add-flowtable accepts a device that is already attached",
    before: (tx) => tx.addFlowtable(T, WITH_DEVICE),
    run: (tx) => tx.addFlowtable(T, WITH_DEVICE),
  },
  {
    name: "add-flowtable in a missing table fails",
    run: (tx) => tx.addFlowtable({ family: "ip", name: "none" }, EMPTY),
    fails: ["0 ENOENT"],
  },
  {
    name: "add-flowtable fails if a device belongs to another flowtable",
    before: (tx) => tx.addFlowtable(T, { ...WITH_DEVICE, name: "other" }),
    run: (tx) => tx.addFlowtable(T, WITH_DEVICE),
    fails: ["0 EEXIST"],
  },
  {
    name: "delete-flowtable fails for a missing flowtable",
    run: (tx) => tx.deleteFlowtable(T, "none"),
    fails: ["0 ENOENT"],
  },
  {
    name: "delete-flowtable releases its devices",
    before: (tx) => tx.addFlowtable(T, WITH_DEVICE),
    run: (tx) => tx.deleteFlowtable(T, "f").addFlowtable(T, { ...WITH_DEVICE, name: "other" }),
  },
  {
    name: "delete-flowtable fails while a rule refers to the flowtable",
    before: (tx) => tx.addFlowtable(T, EMPTY).addChain(T, "fw", FORWARD).addRule(T, "fw", offload("f")),
    run: (tx) => tx.deleteFlowtable(T, "f"),
    fails: ["0 EBUSY"],
  },
  {
    name: "a flowtable is recreated in one transaction with the rule that uses it",
    before: (tx) => tx.addFlowtable(T, WITH_DEVICE).addChain(T, "fw", FORWARD).addRule(T, "fw", offload("f")),
    run: (tx) =>
      tx.flushChain(T, "fw").deleteFlowtable(T, "f").addFlowtable(T, WITH_DEVICE).addRule(T, "fw", offload("f")),
  },
  {
    name: "delete-flowtable-devices detaches a device",
    before: (tx) => tx.addFlowtable(T, WITH_DEVICE),
    run: (tx) => tx.deleteFlowtableDevices(T, WITH_DEVICE),
  },
  {
    name: "delete-flowtable-devices fails for a device that is not attached",
    before: (tx) => tx.addFlowtable(T, EMPTY),
    run: (tx) => tx.deleteFlowtableDevices(T, WITH_DEVICE),
    fails: ["0 ENOENT"],
  },
  {
    name: "add-rule fails if it offloads to a missing flowtable",
    before: (tx) => tx.addChain(T, "fw", FORWARD),
    run: (tx) => tx.addRule(T, "fw", offload("f")),
    fails: ["0 ENOENT"],
  },
  {
    name: "delete-table also deletes its flowtables",
    before: (tx) => tx.addFlowtable(T, WITH_DEVICE).addChain(T, "fw", FORWARD).addRule(T, "fw", offload("f")),
    run: (tx) => tx.deleteTable(T).addTable(T).addFlowtable(T, WITH_DEVICE),
  },
];
