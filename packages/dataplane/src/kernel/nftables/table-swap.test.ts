import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { NFT_ERROR_CODES, NftError } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import type { DataplaneHandle } from "../../api/handle.ts";
import { FakeHost } from "../../testing/fake-host.ts";
import { IN_SYNC, ipSet, policy, policyId, profile, rule, tier, workload } from "../../testing/messages.ts";

const P = policyId("np/default/p");
const CALICO = { family: "ip", name: "calico" } as const;
const FIXTURE: readonly ToDataplane[] = [
  ipSet("s:web", "NET", "10.65.0.2/32", "10.66.0.0/16"),
  policy(P, [rule("allow", { src_ip_set_ids: ["s:web"] })]),
  profile("kns.default", [rule("allow")], [rule("allow")]),
  workload("a", { ipv4_nets: ["10.65.0.7/32"], profile_ids: ["kns.default"], tiers: [tier("default", [P])] }),
  IN_SYNC,
];
const FAMILIES = ["ip", "ip6"] as const;
/** Matches a state in which both families have the primary table, the standby table or both active. */
const ENFORCING = /^ip (calico|calico-standby|calico\+calico-standby), ip6 \1$/;
const rejection = (): NftError =>
  new NftError("Transaction refused", { code: NFT_ERROR_CODES.refused, op: "Run transaction" });

describe("a table rebuild", () => {
  let host: FakeHost;
  let dataplane: DataplaneHandle;
  /** The active tables of each family after each transaction. */
  let history: string[];

  const activeTables = (): string =>
    FAMILIES.map((family) => {
      const live = ["calico", "calico-standby"].filter((name) => {
        const table = host.nft.readTable(family, name);
        return (
          table?.dormant === false &&
          [...table.chains.values()].some(({ base, rules }) => base !== undefined && rules.length > 0)
        );
      });
      return `${family} ${live.join("+")}`;
    }).join(", ");
  /** Replaces an interval set with a set of the wrong type, so that the repair requires a table rebuild. */
  const corruptSet = (): void =>
    host.nft.edit((transaction) =>
      transaction
        .flushChain(CALICO, "filter-cali-pi-np/default/p")
        .flushChain(CALICO, "conn-cali-pi-np/default/p")
        .deleteSet(CALICO, "cali40s-web-net")
        .addSet(CALICO, { name: "cali40s-web-net", key: ["inet_service"], interval: false }),
    );
  const assertRebuilt = (): void => {
    assert.equal(host.rulesetDiff(FIXTURE), "");
    for (const family of FAMILIES) assert.deepEqual(host.nft.rules(family, "calico-standby"), []);
  };

  beforeEach(async () => {
    host = new FakeHost();
    host.routes.setLink(5, "calia");
    dataplane = host.start({ NftablesRefreshInterval: "90" });
    await host.send(dataplane, ...FIXTURE);
    await host.advance(1000);
    history = [];
    const run = host.nft.run.bind(host.nft);
    host.nft.run = (transaction, options) => {
      run(transaction, options);
      history.push(activeTables());
    };
  });

  it("keeps a complete ruleset active after each step and empties the standby table", async () => {
    corruptSet();
    await host.advance(90_000);
    assert.deepEqual(history, [
      "ip calico, ip6 calico",
      "ip calico+calico-standby, ip6 calico+calico-standby",
      "ip calico-standby, ip6 calico-standby",
      "ip calico-standby, ip6 calico-standby",
      "ip calico-standby, ip6 calico-standby",
      "ip calico+calico-standby, ip6 calico+calico-standby",
      "ip calico, ip6 calico",
      "ip calico, ip6 calico",
      // The renewal of the verdict cache.
      "ip calico, ip6 calico",
    ]);
    assertRebuilt();
    assert.equal(host.status?.counters.drift.set, 1);
  });

  for (const steps of [1, 2, 3, 4, 5, 6, 7])
    it(`completes when step ${steps + 1} fails once`, async () => {
      corruptSet();
      const run = host.nft.run.bind(host.nft);
      let runCount = 0;
      host.nft.run = (transaction, options) => {
        if (runCount++ === steps) throw rejection();
        run(transaction, options);
      };
      await host.advance(91_000);
      assertRebuilt();
      for (const state of history) assert.match(state, ENFORCING);
    });

  for (const steps of [1, 2, 3, 4, 5, 6, 7])
    it(`completes after a restart when the process dies after step ${steps}`, async () => {
      corruptSet();
      const run = host.nft.run.bind(host.nft);
      let runCount = 0;
      host.nft.run = (transaction, options) => {
        if (runCount++ >= steps) throw rejection();
        run(transaction, options);
      };
      // Stop the dataplane during its retry backoff.
      await host.advance(90_000);
      await dataplane.stop();
      host.nft.run = run;
      dataplane = host.start();
      await host.send(dataplane, ...FIXTURE);
      await host.advance(1000);
      assertRebuilt();
      for (const state of history) assert.match(state, ENFORCING);
    });
});
