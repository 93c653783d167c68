/** Checks the precedence table of docs/reference/address-ownership.md, for every pair of its rows. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { Update } from "@bulrush/model";
import type { AddressUse } from "./claims.ts";
import { type Claim, contest, type Nodes, type ClaimOutcome, PRECEDENCE, rowOf } from "./precedence.ts";

interface Situation {
  readonly use: AddressUse;
  /** The node to which the address is allocated, seen from the claimant. */
  readonly allocation: "own" | "none" | "foreign";
  readonly lacksPodCidrs?: boolean;
  readonly isInNodeSubnet?: boolean;
  readonly isInUnmanagedPool?: boolean;
}

const ANYWHERE = ["own", "none", "foreign"] as const;
const NOT_FOREIGN = ["own", "none"] as const;
const row = (
  use: AddressUse,
  allocations: readonly Situation["allocation"][],
  facts: Partial<Situation> = {},
): Situation[] => allocations.map((allocation) => ({ use, allocation, ...facts }));

/** The claims that count, from the strongest to the weakest. */
const TABLE: readonly (readonly Situation[])[] = [
  row("node", ["own", "foreign"], { isInNodeSubnet: true }),
  row("node-annotation", ["own", "foreign"], { isInNodeSubnet: true }),
  [...row("tunnel", ["own"]), ...row("tunnel", ["own"], { isInUnmanagedPool: true, isInNodeSubnet: true })],
  [...row("pod", ["own"]), ...row("pod", ["own"], { isInNodeSubnet: true })],
  [...row("node", NOT_FOREIGN), ...row("node", ["none"], { isInNodeSubnet: true })],
  [...row("pod", ["none"]), ...row("pod", ["none"], { isInUnmanagedPool: true })],
  row("terminating-pod", NOT_FOREIGN),
  row("declared", ANYWHERE),
  row("tunnel", ["none"], { isInUnmanagedPool: true }),
  [...row("node-secondary", NOT_FOREIGN), ...row("node-annotation", NOT_FOREIGN)],
  row("gateway", ["own"]),
  row("pod-annotation", NOT_FOREIGN),
  row("early", ["own"]),
  row("node", ["foreign"]),
  row("early", ["none"], { lacksPodCidrs: true }),
];

const IGNORED: readonly Situation[] = [
  ...(["pod", "terminating-pod", "pod-annotation", "early", "tunnel", "gateway", "node-secondary"] as const).flatMap(
    (use) => row(use, ["foreign"], { lacksPodCidrs: true, isInNodeSubnet: true, isInUnmanagedPool: true }),
  ),
  ...row("node-annotation", ["foreign"]),
  ...row("tunnel", ["none"]),
  ...row("gateway", ["none"]),
];

function claimOf(situation: Situation, node: string, createdAtMs = 0, text = "10.0.0.1/32"): Claim {
  const { use, allocation, lacksPodCidrs = false, isInNodeSubnet = false, isInUnmanagedPool = false } = situation;
  const claim: Claim = {
    claimant: { update: {} as Update, node, owner: node, createdAtMs, claims: [] },
    use,
    text,
    row: undefined,
    allocatedTo: { own: node, none: undefined, foreign: `${node}0` }[allocation],
    isInPodCidr: false,
    outcome: "granted",
    rival: undefined,
  };
  claim.row = rowOf(claim, {
    isInNodeSubnet: () => isInNodeSubnet,
    isInUnmanagedPool: () => isInUnmanagedPool,
    lacksPodCidrs: () => lacksPodCidrs,
  });
  return claim;
}

/** The nodes whose names start with "dead" are missing or unreachable. */
const NODES: Nodes = {
  liveNodes: { has: (node) => !node.startsWith("dead") },
  hasAllocations: (node) => node === "dead-router",
};

function outcomesOf(...claims: Claim[]): ClaimOutcome[] {
  contest(claims, NODES, (claim, outcome) => (claim.outcome = outcome));
  return claims.map(({ outcome }) => outcome);
}

const aloneOutcome = ({ use, allocation }: Situation): ClaimOutcome =>
  allocation === "foreign" && use !== "declared" ? "tolerated" : "granted";

test("the documentation has the same table", () => {
  const page = readFileSync(new URL("../../../../../docs/reference/address-ownership.md", import.meta.url), "utf8");
  const documented = page.split("\n").filter((line) => /^\| \d+ \| `[a-z-]+`[^|]* \| (own|none|other)/.test(line));
  const conditions = {
    isInNodeSubnet: "In the nodes' subnet",
    isInUnmanagedPool: "In an IP pool without blocks",
    lacksPodCidrs: "On a node without pod CIDRs that count",
  };
  const rows = PRECEDENCE.map(({ uses, allocatedTo, onlyIf, tie }, index) => {
    const claims = uses.map((use) => `\`${use}\``).join(", ");
    return `| ${index + 1} | ${claims} | ${allocatedTo.join(", ")} | ${onlyIf ? conditions[onlyIf] : "-"} | ${tie} |`;
  });
  assert.deepEqual(documented, rows);
});

test("a dead node's claim yields only an unallocated address, and only to the status of a live pod", () => {
  const all = TABLE.flat();
  for (const dead of all)
    for (const other of all) {
      const against = (deadNode: string, otherNode: string) =>
        outcomesOf(claimOf(dead, deadNode, 1), claimOf(other, otherNode, 2));
      const title = JSON.stringify([dead, other]);
      const isPod = other.use === "pod" || other.use === "terminating-pod";
      const yields = isPod && dead.allocation === "none" && dead.use !== "declared";
      const ifLive = against("n1", "n2");
      assert.deepEqual(against("dead", "n2"), yields ? ["yielded", "granted"] : ifLive, title);
      assert.deepEqual(against("dead-router", "n2"), dead.use === "node" ? ifLive : against("dead", "n2"), title);
      assert.deepEqual(against("dead", "dead-too"), ifLive, title);
    }
});

test("a claim wins against every older claim in a lower row", () => {
  for (const [index, situations] of TABLE.entries())
    for (const strong of situations) {
      assert.deepEqual(outcomesOf(claimOf(strong, "n1")), [aloneOutcome(strong)], JSON.stringify(strong));
      for (const weak of TABLE.slice(index + 1).flat())
        assert.deepEqual(
          outcomesOf(claimOf(weak, "n2", 1), claimOf(strong, "n1", 2)),
          [weak.use === "declared" ? "granted" : "lost", aloneOutcome(strong)],
          JSON.stringify([weak, strong]),
        );
    }
});

test("a claim that is not in the table gets no address, even alone, and takes none", () => {
  for (const situation of IGNORED) {
    assert.deepEqual(outcomesOf(claimOf(situation, "n1")), ["ignored"], JSON.stringify(situation));
    const weakest = claimOf({ use: "pod-annotation", allocation: "none" }, "n2", 1);
    assert.deepEqual(outcomesOf(claimOf(situation, "n1"), weakest), ["ignored", "granted"], JSON.stringify(situation));
  }
});

test("an unallocated early address of a node with pod CIDRs is not granted, and takes nothing", () => {
  const early = (): Claim => claimOf({ use: "early", allocation: "none" }, "n1");
  const weakest = claimOf({ use: "early", allocation: "none", lacksPodCidrs: true }, "n2");
  assert.deepEqual(outcomesOf(early()), ["deferred"]);
  assert.deepEqual(outcomesOf(early(), weakest), ["ignored", "granted"]);
});

test("of equal claims, nodes share an address, the older pod or tunnel wins, and annotations both lose", () => {
  for (const [use, byAge, atSameAge] of [
    ["node", ["shared", "shared"], "shared"],
    ["node-secondary", ["shared", "shared"], "shared"],
    ["node-annotation", ["shared", "shared"], "shared"],
    ["declared", ["granted", "granted"], "granted"],
    ["pod", ["lost", "granted"], "tied"],
    ["terminating-pod", ["lost", "granted"], "tied"],
    ["tunnel", ["lost", "granted"], "tied"],
    ["pod-annotation", ["tied", "tied"], "tied"],
    ["early", ["tied", "tied"], "tied"],
  ] as const) {
    const situation = { use, allocation: "none", lacksPodCidrs: true, isInUnmanagedPool: true } as const;
    const against = (createdAtMs: number) =>
      outcomesOf(claimOf(situation, "n1", createdAtMs), claimOf(situation, "n10", 1));
    assert.deepEqual([against(2), against(1)], [byAge, [atSameAge, atSameAge]], use);
  }
});

test("only the unspecified, multicast and broadcast addresses are invalid", () => {
  for (const [use, valid, invalid] of [
    [
      "node",
      ["223.255.255.255/32", "23.0.0.1/32", "10.224.0.1/32", "10.0.0.0/32", "::1/128", "ff::1/128", "fd00::/128"],
      ["0.0.0.0/32", "224.0.0.0/32", "239.255.255.255/32", "255.255.255.255/32", "::/128", "ff02::1/128"],
    ],
    [
      "mac",
      ["00:00:00:00:00:01", "fe:ff:ff:ff:ff:ff"],
      ["00:00:00:00:00:00", "01:00:5e:00:00:01", "ff:ff:ff:ff:ff:ff"],
    ],
  ] as const)
    for (const text of [...valid, ...invalid]) {
      const expected = invalid.some((each) => each === text) ? "ignored" : "granted";
      assert.deepEqual(outcomesOf(claimOf({ use, allocation: "none" }, "n1", 0, text)), [expected], text);
    }
});
