import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { NFT_ERROR_CODES, NftError, type RuleState, type TableReadback } from "@bulrush/nftables";
import { FakeNft } from "@bulrush/nftables/testing";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC } from "../../testing/messages.ts";
import { planRemoval } from "./felix-rules.ts";

const FILTER = { family: "ip", name: "filter" } as const;
const jump = (chain: string, comment?: string): RuleState => ({
  statements: [{ kind: "verdict", verdict: { kind: "jump", chain } }],
  ...(comment === undefined ? {} : { comment }),
});
const accept = (comment?: string): RuleState => ({
  statements: [{ kind: "verdict", verdict: { kind: "accept" } }],
  ...(comment === undefined ? {} : { comment }),
});
const refusal = (): NftError =>
  new NftError("Transaction refused", { code: NFT_ERROR_CODES.refused, op: "Run transaction" });

/** Creates an iptables-nft filter table with leftover Felix rules next to Docker and Kubernetes rules. */
function addLeftovers(host: FakeHost): void {
  host.nft.edit((transaction) =>
    transaction
      .addTable(FILTER)
      .addChain(FILTER, "FORWARD", { type: "filter", hook: "forward", priority: 0, policy: "accept" })
      .addChain(FILTER, "cali-FORWARD")
      .addChain(FILTER, "cali-from-wl")
      .addChain(FILTER, "felix-old")
      .addChain(FILTER, "DOCKER")
      .addRule(FILTER, "cali-FORWARD", jump("cali-from-wl"))
      .addRule(FILTER, "FORWARD", jump("cali-FORWARD", "cali:JumpRuleHash0002"))
      .addRule(FILTER, "FORWARD", jump("DOCKER"))
      .addRule(FILTER, "FORWARD", jump("felix-old"))
      .addRule(FILTER, "FORWARD", accept("cali:AcceptRuleHash01"))
      .addRule(FILTER, "FORWARD", accept("kubernetes forwarding rules"))
      .addRule(FILTER, "DOCKER", accept("cali is only a word here")),
  );
}

/** Returns the chains in the filter table, each formatted as "CHAIN: rule key, rule key". */
function remainingChains(host: FakeHost): string[] {
  const table = host.nft.readTable("ip", "filter");
  return [...(table?.chains.values() ?? [])].map(
    ({ name, rules }) => `${name}: ${rules.map(({ key }) => key).join(", ")}`,
  );
}
const FOREIGN = ["FORWARD: immediate 0 jump DOCKER, immediate 0 accept", "DOCKER: immediate 0 accept"];

describe("cleanup of leftover Felix iptables rules", () => {
  let host: FakeHost;

  beforeEach(() => {
    host = new FakeHost();
    addLeftovers(host);
  });

  it("runs after the nftables rules are programmed and keeps other programs' rules", async () => {
    await host.send(host.start(), IN_SYNC);
    assert.deepEqual(remainingChains(host), FOREIGN);
    const kinds = host.nft.transactions.map(({ operations }) => operations.map(({ table }) => table.name));
    assert.ok(kinds[0]?.every((name) => name.startsWith("calico")));
    assert.ok(kinds.at(-1)?.every((name) => name === "filter"));
  });

  it("reads only the entry chains, once, and writes nothing when there are no leftovers", async (t) => {
    const clean = new FakeHost();
    clean.nft.edit((transaction) =>
      transaction.addTable(FILTER).addChain(FILTER, "DOCKER").addRule(FILTER, "DOCKER", accept()),
    );
    const readChain = t.mock.method(clean.nft, "readChain");
    const chainNames = t.mock.method(clean.nft, "chainNames");
    const dataplane = clean.start();
    await clean.send(dataplane, IN_SYNC);
    await clean.send(dataplane, IN_SYNC);
    const read = readChain.mock.calls.map((call) => call.arguments.join(" "));
    assert.deepEqual(
      read.filter((chain) => /^ip filter (FORWARD|DOCKER)/.test(chain)),
      ["ip filter FORWARD"],
    );
    assert.equal(chainNames.mock.callCount(), 0);
    assert.ok(
      clean.nft.transactions.flatMap(({ operations }) => operations).every(({ table }) => table.name !== "filter"),
    );
  });

  for (const [chain, isValid] of [
    ["KUBE-SERVICES", true],
    ["FORWARD", false],
  ] as const)
    it(`${isValid ? "keeps" : "discards"} its plan if another program changes ${chain} during the read`, async (t) => {
      const readChain = host.nft.readChain.bind(host.nft);
      t.mock.method(host.nft, "readChain", (...args: Parameters<typeof readChain>) => {
        if (args[2] === "DOCKER")
          host.nft.edit((change) => change.addChain(FILTER, "KUBE-SERVICES").addRule(FILTER, chain, accept()));
        return readChain(...args);
      });
      await host.send(host.start(), IN_SYNC);
      assert.equal(host.nft.chainNames("ip", "filter").includes("cali-FORWARD"), !isValid);
    });

  it("flushes but keeps a Felix chain that another program's chain jumps to", async () => {
    host.nft.edit((transaction) => transaction.addRule(FILTER, "DOCKER", jump("cali-from-wl")));
    await host.send(host.start(), IN_SYNC);
    assert.deepEqual(remainingChains(host), [
      FOREIGN[0],
      "cali-from-wl: ",
      "DOCKER: immediate 0 accept, immediate 0 jump cali-from-wl",
    ]);
  });

  it("reports a failed removal and retries it without stopping the agent", async () => {
    const dataplane = host.start();
    const run = host.nft.run.bind(host.nft);
    let refused = 0;
    host.nft.run = (transaction, options) => {
      if (transaction.operations[0]?.table.name === "filter" && refused < 2) {
        refused++;
        throw refusal();
      }
      run(transaction, options);
    };
    await host.send(dataplane, IN_SYNC);
    assert.notDeepEqual(remainingChains(host), FOREIGN);
    const problems = () => host.status?.protection.problems.map(({ kind, subject }) => `${kind} ${subject}`);
    assert.deepEqual(problems(), ["LeftoverRules ip filter"]);
    await host.advance(25_000);
    assert.deepEqual([refused, remainingChains(host)], [2, FOREIGN]);
    assert.deepEqual([host.fatal, problems()], [[], []]);
    assert.ok(host.logs.some((line) => line.startsWith("info Removed Felix's iptables rules")));
  });
});

it("planRemoval() recognizes Felix's marker in an iptables comment match", () => {
  const match = (name: string, text: string): string =>
    `unknown match 0x${Buffer.from(`\u000c\u0000\u0001\u0000${name}\0${text}\0`).toString("hex")}`;
  const keys = [
    `${match("comment", "cali:AcceptRuleHash01")}; immediate 0 accept`,
    `${match("comment", "mine")}; immediate 0 accept`,
    `${match("comment", "not of cali:AcceptRuleHash01")}; immediate 0 accept`,
    `${match("mark", "cali:")}; immediate 0 accept`,
  ];
  const base = { type: "filter", hook: "input", priority: 0, policy: "accept" } as const;
  const table: TableReadback = {
    ...FILTER,
    dormant: false,
    chains: new Map([["INPUT", { name: "INPUT", base, rules: keys.map((key, handle) => ({ key, handle })) }]]),
    sets: new Map(),
    maps: new Map(),
  };
  assert.deepEqual(planRemoval(table).operations, [{ kind: "delete-rule", table: FILTER, chain: "INPUT", handle: 0 }]);
});

for (const name of ["cali-FORWARD", "califw-eth0", "felix-old"])
  it(`planRemoval() removes chain ${name}, the jumps to it and the chains that it jumps to`, () => {
    const nft = new FakeNft();
    nft.edit((transaction) =>
      transaction
        .addTable(FILTER)
        .addChain(FILTER, "FORWARD", { type: "filter", hook: "forward", priority: 0, policy: "accept" })
        .addChain(FILTER, name)
        .addChain(FILTER, "cali-further")
        .addRule(FILTER, name, jump("cali-further"))
        .addRule(FILTER, "FORWARD", accept())
        .addRule(FILTER, "FORWARD", jump(name)),
    );
    nft.run(planRemoval(nft.readTable("ip", "filter") ?? assert.fail()));
    const chains = nft.readTable("ip", "filter")?.chains;
    assert.deepEqual([...(chains?.keys() ?? [])], ["FORWARD"]);
    assert.equal(chains?.get("FORWARD")?.rules.length, 1);
  });
