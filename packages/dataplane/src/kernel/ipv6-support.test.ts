import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { NFT_ERROR_CODES, NftError, type Transaction } from "@bulrush/nftables";
import type { NftFailure } from "@bulrush/nftables/testing";
import { FakeHost } from "../testing/fake-host.ts";
import { INITIAL_MESSAGES } from "../testing/single-pod-fixture.ts";

const FORWARDING_4 = "net/ipv4/ip_forward";
const FORWARDING_6 = "net/ipv6/conf/all/forwarding";
const WARNING = "warn Disabling IPv6: the kernel does not support it (CONFIG_IPV6)";

// Covers the cases reported in projectcalico/felix#989, projectcalico/felix#1319, projectcalico/felix#1411 and
// projectcalico/calicoctl#968.
describe("a kernel without IPv6", () => {
  let host: FakeHost;

  beforeEach(() => {
    host = new FakeHost();
    host.routes.setLink(2, "eth0");
    host.routes.setLink(5, "calia");
  });

  /** Makes the fake kernel reject every IPv6 chain with ENOENT, as for an unknown chain type. */
  const rejectIpv6 = (): void => {
    const run = host.nft.run.bind(host.nft);
    host.nft.run = (transaction: Transaction, options): void => {
      const failures = transaction.operations.flatMap(({ kind, table }, index): NftFailure[] =>
        table.family === "ip6" && kind === "add-chain"
          ? [{ index, operation: "add-chain ip6", errno: 2, errnoName: "ENOENT" }]
          : [],
      );
      if (failures.length > 0)
        throw new NftError("Transaction refused", { code: NFT_ERROR_CODES.refused, op: "Run transaction", failures });
      run(transaction, options);
    };
  };

  it("gets only IPv4 rules, and the dataplane becomes ready", async () => {
    host.sysctls.missing.add(FORWARDING_6);
    rejectIpv6();
    const dataplane = host.start({ WireguardEnabledV6: "true" });
    await host.send(dataplane, ...INITIAL_MESSAGES);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES, { Ipv6Support: "false" }), "");
    assert.equal(host.table("ip6"), undefined);
    assert.deepEqual(host.routes.listing(), ["10.65.0.7/32 dev calia proto 3 metric 1024"]);
    assert.deepEqual(
      [host.status?.ready, host.fatal, host.logs.filter((line) => line === WARNING)],
      [true, [], [WARNING]],
    );
    await dataplane.stop();
  });

  it("gets IPv6 rules if it accepts them, because IPv6 may be loaded later", async () => {
    host.sysctls.missing.add(FORWARDING_6);
    const dataplane = host.start();
    await host.send(dataplane, ...INITIAL_MESSAGES);
    assert.equal(host.rulesetDiff(INITIAL_MESSAGES), "");
    assert.notEqual(host.table("ip6"), undefined);
    assert.equal(host.nft.readTable("ip6", "calico-probe"), undefined);
    assert.deepEqual([host.status?.ready, host.logs.includes(WARNING)], [true, false]);
    await dataplane.stop();
  });

  for (const [condition, missing] of [
    ["IPv6 sysctls exist", []],
    ["no sysctls are visible", [FORWARDING_4, FORWARDING_6]],
  ] as const)
    it(`leaves the dataplane unready if IPv6 rules are rejected and ${condition}`, async () => {
      for (const path of missing) host.sysctls.missing.add(path);
      rejectIpv6();
      const dataplane = host.start();
      await host.send(dataplane, ...INITIAL_MESSAGES);
      await host.advance(30_000);
      assert.notEqual(host.status?.ready, true);
      assert.equal(host.logs.includes(WARNING), false);
      await dataplane.stop();
    });
});
