import { type ComplianceCase, HASH, INPUT, inSet, MAP, NETS, PORTS, SIZED, T, VMAP } from "./fixture.ts";

export const SET_MAP_CASES: readonly ComplianceCase[] = [
  { name: "add-set is idempotent", before: (tx) => tx.addSet(T, HASH), run: (tx) => tx.addSet(T, HASH) },
  {
    name: "add-set with another key fails",
    before: (tx) => tx.addSet(T, HASH),
    run: (tx) => tx.addSet(T, { ...HASH, key: ["inet_service"] }),
    fails: ["0 EEXIST"],
  },
  {
    name: "add-set with another flag fails",
    before: (tx) => tx.addSet(T, HASH),
    run: (tx) => tx.addSet(T, { ...HASH, interval: true }),
    fails: ["0 EEXIST"],
  },
  {
    name: "add-set fails if a map has the same name",
    before: (tx) => tx.addMap(T, MAP),
    run: (tx) => tx.addSet(T, { name: "map", key: ["ifname"], interval: false }),
    fails: ["0 EEXIST"],
  },
  { name: "delete-set of a missing set fails", run: (tx) => tx.deleteSet(T, "none"), fails: ["0 ENOENT"] },
  {
    name: "delete-set with elements succeeds",
    before: (tx) => tx.addSet(T, HASH).addElements(T, HASH, ["10.0.0.1"]),
    run: (tx) => tx.deleteSet(T, "hash"),
  },
  {
    name: "delete-set fails while a rule refers to the set",
    before: (tx) => tx.addSet(T, HASH).addChain(T, "a").addRule(T, "a", inSet("hash")),
    run: (tx) => tx.deleteSet(T, "hash"),
    fails: ["0 EBUSY"],
  },
  {
    name: "delete-set succeeds after the referring rule is deleted",
    before: (tx) => tx.addSet(T, HASH).addChain(T, "a").addRule(T, "a", inSet("hash")),
    run: (tx) => tx.flushChain(T, "a").deleteSet(T, "hash"),
  },
  {
    name: "a set is recreated with another key in one transaction",
    before: (tx) => tx.addSet(T, HASH).addElements(T, HASH, ["10.0.0.1"]),
    run: (tx) =>
      tx
        .deleteSet(T, "hash")
        .addSet(T, { ...HASH, interval: true })
        .addElements(T, { ...HASH, interval: true }, ["10.0.0.0/8"]),
  },
  {
    name: "add-elements to a missing set fails",
    run: (tx) => tx.addElements(T, HASH, ["10.0.0.1"]),
    fails: ["0 ENOENT"],
  },
  {
    name: "add-elements accepts a mix of new and existing elements",
    before: (tx) => tx.addSet(T, HASH).addElements(T, HASH, ["10.0.0.1"]),
    run: (tx) => tx.addElements(T, HASH, ["10.0.0.1", "10.0.0.2"]),
  },
  {
    name: "add-elements fills a set to its size",
    before: (tx) => tx.addSet(T, SIZED),
    run: (tx) => tx.addElements(T, SIZED, ["10.0.0.1", "10.0.0.2"]),
  },
  {
    name: "add-elements over the size fails",
    before: (tx) => tx.addSet(T, SIZED),
    run: (tx) => tx.addElements(T, SIZED, ["10.0.0.1", "10.0.0.2", "10.0.0.3"]),
    fails: ["0 ENFILE"],
  },
  {
    name: "delete-elements fails for a missing element",
    before: (tx) => tx.addSet(T, HASH),
    run: (tx) => tx.deleteElements(T, HASH, ["10.0.0.1"]),
    fails: ["0 ENOENT"],
  },
  {
    name: "flush-set succeeds for a non-empty set",
    before: (tx) => tx.addSet(T, HASH).addElements(T, HASH, ["10.0.0.1"]),
    run: (tx) => tx.flushSet(T, "hash"),
  },
  {
    name: "adjacent intervals are accepted",
    before: (tx) => tx.addSet(T, NETS),
    run: (tx) => tx.addElements(T, NETS, ["10.0.0.0/25", "10.0.0.128/25", "10.0.1.0", "0.0.0.0/8", "255.255.255.255"]),
  },
  {
    name: "a /0 interval is accepted",
    before: (tx) => tx.addSet(T, NETS),
    run: (tx) => tx.addElements(T, NETS, ["0.0.0.0/0"]),
  },
  {
    name: "adding an existing interval is a no-op",
    isNoop: true,
    before: (tx) => tx.addSet(T, NETS).addElements(T, NETS, ["10.0.0.0/24"]),
    run: (tx) => tx.addElements(T, NETS, ["10.0.0.0/24"]),
  },
  {
    name: "an interval inside another fails",
    before: (tx) => tx.addSet(T, NETS).addElements(T, NETS, ["10.0.0.0/8"]),
    run: (tx) => tx.addElements(T, NETS, ["10.1.0.0/16"]),
    fails: ["0 EEXIST"],
  },
  {
    name: "an interval that contains another fails",
    before: (tx) => tx.addSet(T, NETS).addElements(T, NETS, ["10.1.0.0/16"]),
    run: (tx) => tx.addElements(T, NETS, ["10.0.0.0/8"]),
    fails: ["0 EEXIST"],
  },
  {
    name: "an interval with the same start as another fails",
    before: (tx) => tx.addSet(T, NETS).addElements(T, NETS, ["10.0.0.0/16"]),
    run: (tx) => tx.addElements(T, NETS, ["10.0.0.0/8"]),
    fails: ["0 EEXIST"],
  },
  {
    name: "overlapping intervals of one transaction fail",
    before: (tx) => tx.addSet(T, NETS),
    run: (tx) => tx.addElements(T, NETS, ["10.0.0.0/8", "10.1.0.0/16"]),
    fails: ["0 EEXIST"],
  },
  {
    name: "an overlapping interval is accepted after the existing interval is deleted",
    before: (tx) => tx.addSet(T, NETS).addElements(T, NETS, ["10.0.0.0/8", "11.0.0.0/8"]),
    run: (tx) => tx.deleteElements(T, NETS, ["10.0.0.0/8"]).addElements(T, NETS, ["10.1.0.0/16", "10.2.0.0/16"]),
  },
  {
    name: "deleting a missing interval fails",
    before: (tx) => tx.addSet(T, NETS).addElements(T, NETS, ["10.0.0.0/8"]),
    run: (tx) => tx.deleteElements(T, NETS, ["11.0.0.0/8"]),
    fails: ["0 ENOENT"],
  },
  {
    name: "a non-CIDR range can be added and deleted",
    before: (tx) => tx.addSet(T, NETS).addElements(T, NETS, ["10.0.0.1-10.0.0.5"]),
    run: (tx) => tx.deleteElements(T, NETS, ["10.0.0.1-10.0.0.5"]),
  },
  {
    name: "concatenated keys may differ only in protocol",
    before: (tx) => tx.addSet(T, PORTS),
    run: (tx) => tx.addElements(T, PORTS, ["10.0.0.1 . tcp . 80", "10.0.0.1 . udp . 80", "10.0.0.1 . 200 . 80"]),
  },
  { name: "add-map is idempotent", before: (tx) => tx.addMap(T, MAP), run: (tx) => tx.addMap(T, MAP) },
  {
    name: "add-map-elements fails if the target chain is missing",
    before: (tx) => tx.addMap(T, MAP),
    run: (tx) => tx.addMapElements(T, MAP, [["x", { kind: "goto", chain: "none" }]]),
    fails: ["0 ENOENT"],
  },
  {
    name: "add-map-elements fails if the target is a base chain",
    before: (tx) => tx.addMap(T, MAP).addChain(T, "in", INPUT),
    run: (tx) => tx.addMapElements(T, MAP, [["x", { kind: "goto", chain: "in" }]]),
    fails: ["0 EOPNOTSUPP"],
  },
  {
    name: "add-map-elements accepts a mix of new and existing elements",
    before: (tx) => tx.addMap(T, MAP).addMapElements(T, MAP, [["x", { kind: "drop" }]]),
    run: (tx) =>
      tx.addMapElements(T, MAP, [
        ["x", { kind: "drop" }],
        ["y", { kind: "accept" }],
      ]),
  },
  {
    name: "add-map-elements fails if the key has a different verdict",
    before: (tx) => tx.addMap(T, MAP).addMapElements(T, MAP, [["x", { kind: "drop" }]]),
    run: (tx) => tx.addMapElements(T, MAP, [["x", { kind: "accept" }]]),
    fails: ["0 EEXIST"],
  },
  {
    name: "add-map-elements fails if the key has a different target chain",
    before: (tx) =>
      tx
        .addMap(T, MAP)
        .addChain(T, "a")
        .addChain(T, "b")
        .addMapElements(T, MAP, [["x", { kind: "goto", chain: "a" }]]),
    run: (tx) => tx.addMapElements(T, MAP, [["x", { kind: "goto", chain: "b" }]]),
    fails: ["0 EEXIST"],
  },
  {
    name: "a verdict is changed by a delete and an add in one transaction",
    before: (tx) => tx.addMap(T, MAP).addMapElements(T, MAP, [["x", { kind: "drop" }]]),
    run: (tx) => tx.deleteMapElements(T, MAP, ["x"]).addMapElements(T, MAP, [["x", { kind: "accept" }]]),
  },
  {
    name: "delete-map-elements of a missing key fails",
    before: (tx) => tx.addMap(T, MAP),
    run: (tx) => tx.deleteMapElements(T, MAP, ["x"]),
    fails: ["0 ENOENT"],
  },
  {
    name: "delete-map fails while a rule refers to the map",
    before: (tx) => tx.addMap(T, MAP).addChain(T, "a").addRule(T, "a", VMAP),
    run: (tx) => tx.deleteMap(T, "map"),
    fails: ["0 EBUSY"],
  },
  {
    name: "delete-map releases its references to chains",
    before: (tx) =>
      tx
        .addMap(T, MAP)
        .addChain(T, "a")
        .addMapElements(T, MAP, [["x", { kind: "goto", chain: "a" }]]),
    run: (tx) => tx.deleteMap(T, "map").deleteChain(T, "a"),
  },

  {
    name: "add-elements is a no-op for existing elements",
    before: (tx) => tx.addSet(T, HASH).addElements(T, HASH, ["10.0.0.1"]),
    run: (tx) => tx.addElements(T, HASH, ["10.0.0.1"]),
    isNoop: true,
  },
  {
    name: "add-map-elements is a no-op for existing elements",
    before: (tx) => tx.addMap(T, MAP).addMapElements(T, MAP, [["x", { kind: "drop" }]]),
    run: (tx) => tx.addMapElements(T, MAP, [["x", { kind: "drop" }]]),
    isNoop: true,
  },
  {
    name: "flush-set of an empty set succeeds",
    before: (tx) => tx.addSet(T, HASH),
    run: (tx) => tx.flushSet(T, "hash"),
    isNoop: true,
  },
];
