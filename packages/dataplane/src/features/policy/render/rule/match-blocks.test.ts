import assert from "node:assert/strict";
import { it } from "node:test";
import type { Statement } from "@bulrush/nftables";
import { testConfig } from "../../../../testing/config.ts";
import { address, inNet, isPort } from "../statements.ts";
import { matchBlocks } from "./match-blocks.ts";

const { marks } = testConfig();
const GROUPS = {
  source: ["10.0.0.1/32", "10.0.0.2/32", "10.0.0.3/32"].map((net) => [inNet(address("src", 4), net)]),
  port: [80, 443].map((port) => [isPort("dst", port)]),
  destination: ["10.1.0.1/32", "10.1.0.2/32"].map((net) => [inNet(address("dst", 4), net)]),
};

interface Packet {
  readonly fields: Readonly<Record<string, string | number | undefined>>;
  mark: number;
}

/** Runs one statement as the kernel does: a match on a field that the packet lacks ends the rule. */
function run(statement: Statement, packet: Packet): boolean {
  if (statement.kind === "set-mark") {
    packet.mark = (packet.mark & ~statement.mask) | statement.value;
    return true;
  }
  assert.ok(statement.kind === "match");
  const { left, op, right } = statement;
  if (right.kind === "masked") return (packet.mark & right.mask) === right.value;
  assert.ok(left.kind === "payload" && (right.kind === "cidr" || right.kind === "value"));
  const field = packet.fields[left.field];
  const wanted = right.kind === "cidr" ? right.cidr.replace("/32", "") : right.value;
  return field !== undefined && (field === wanted) === (op === "==");
}

function* packets(): Generator<Packet> {
  for (const source of ["10.0.0.1", "10.0.0.3", "10.0.0.4"])
    for (const port of [80, 443, 22, undefined])
      for (const destination of ["10.1.0.1", "10.1.0.2", "10.1.0.3"])
        for (const mark of [0, marks.scratch0, marks.scratch1, marks.scratch0 | marks.scratch1])
          yield { fields: { "ip saddr": source, "th dport": port, "ip daddr": destination }, mark };
}

const { source, port, destination } = GROUPS;
const ORDERS = {
  source: [source],
  both: [source, destination],
  "port first": [port, destination],
  all: [source, port, destination],
};

for (const [name, groups] of Object.entries(ORDERS))
  it(`matchBlocks() holds if each group has a matching alternative, whatever the marks were (${name})`, () => {
    const { before, condition } = matchBlocks(groups, marks);
    for (const packet of packets()) {
      const holds = (statements: readonly Statement[]) => statements.every((statement) => run(statement, packet));
      const expected = groups.every((alternatives) => alternatives.some(holds));
      const label = JSON.stringify(packet);
      for (const { statements } of before) holds(statements);
      assert.equal(holds(condition), expected, label);
    }
  });

it("matchBlocks() needs one rule for each list of CIDRs, and one more", () => {
  assert.equal(matchBlocks([source, destination], marks).before.length, 3);
});
