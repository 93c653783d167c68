import assert from "node:assert/strict";
import { after, before, describe, it, mock } from "node:test";
import { closing, systemClock } from "@bulrush/base";
import { NFT_ERROR_CODES, type NftConnection, NftError, openNftConnection } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import { kernelTests } from "@bulrush/testkit";
import { zeroCounters } from "../../api/status.ts";
import { deleteTables, findHandOverTables } from "../../cleanup/hand-over.ts";
import { ApplyContext } from "../../core/reconciler.ts";
import { WorkloadEndpoints } from "../../core/workload-endpoints.ts";
import { openHostKernel } from "../../kernel/host-kernel.ts";
import { Interfaces } from "../../kernel/interfaces.ts";
import { probeKernel } from "../../kernel/nftables/probe.ts";
import { RulesetProgrammer } from "../../kernel/nftables/ruleset-programmer.ts";
import { testConfig } from "../../testing/config.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { ipSet, ipSetDelta, policy, policyId, profile, rule, tier, workload } from "../../testing/messages.ts";
import { RulesetManagers } from "./managers/ruleset-managers.ts";
import { blockWorkloads, STARTUP_TABLE, TemporaryRulesRemoval } from "./startup-block.ts";

const SOURCE = "10.65.0.2";
const TARGET = "10.65.0.3";
const P = policyId("np/default/p");
/** Minimum number of update batches and packets per test: enough for a non-atomic update to leak a packet. */
const MINIMUM = { batches: 300, packets: 50_000n } as const;

/** Floods packets whose verdict never changes, while the kernel sets and tables that decide it are replaced. */
kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let nft: NftConnection;
  let managers: RulesetManagers;
  let programmer: RulesetProgrammer;
  const endpoints = new WorkloadEndpoints();

  const program = async (...messages: readonly ToDataplane[]): Promise<void> => {
    for (const message of messages) {
      endpoints.onUpdate(message);
      managers.onUpdate(message);
    }
    do {
      managers.completeDeferredWork();
      await programmer.apply();
    } while (managers.hasDeferredRemovals);
  };
  /**
   * Returns how many test packets reached the policy rules and how many passed them. The counters are in a separate
   * nftables table, because rewriting a rule resets its counter.
   */
  const counts = (): { received: bigint; passed: bigint } => {
    const chains = nft.readTable("ip", "probe")?.chains;
    const packets = (chain: string): bigint => chains?.get(chain)?.rules[0]?.counter?.packets ?? 0n;
    return { received: packets("ahead"), passed: packets("behind") };
  };

  before(() => {
    lab = new KernelLab();
    lab.addPod("a", SOURCE);
    lab.addPod("b", TARGET);
    lab.run("sysctl -qw net.ipv4.ip_forward=1");
    for (const [name, address] of [
      ["a", SOURCE],
      ["b", TARGET],
    ]) {
      lab.run(`ip route add ${address}/32 dev cali${name}`);
      lab.run(`ip neigh replace ${address} lladdr ${lab.macOf(name ?? "")} dev cali${name} nud permanent`);
    }
    nft = openNftConnection();
    // In a user namespace, the kernel refuses the rules that modify packets.
    const config = { ...testConfig(), missingFeatures: probeKernel(nft) };
    const interfaces = new Interfaces();
    managers = new RulesetManagers({ config, endpoints, interfaces, log: () => assert.fail("invalid IP set member") });
    programmer = new RulesetProgrammer({
      nft,
      clock: systemClock({ keepAlive: true }),
      tables: [...managers.tables.values()],
      signal: new AbortController().signal,
      counters: zeroCounters(),
      // The programmer regards the return from the standby tables as a repair.
      log: (_level, message, fields) => assert.match(`${message} ${JSON.stringify(fields)}`, /^Repaired |injected/),
    });
    const match = `ip saddr ${SOURCE} udp dport 9 counter`;
    lab.nft(`table ip probe {
      chain gate { type filter hook forward priority -20; }
      chain ahead { type filter hook forward priority -10; ${match}; }
      chain behind { type filter hook forward priority 10; ${match}; }
    }`);
    lab.flood("a", TARGET, 9);
  });
  after(() => {
    lab.close();
    nft.close();
  });

  const deny = (set: string): ToDataplane => policy(P, [rule("deny", { src_ip_set_ids: [set] }), rule("allow")]);
  const fixture = (...members: readonly string[]): ToDataplane[] => [
    ipSet("s:denied", "NET", ...members),
    deny("s:denied"),
    profile("open", [rule("allow")], [rule("allow")]),
    workload("a", { name: "calia", profile_ids: ["open"] }),
    workload("b", { name: "calib", profile_ids: ["open"], tiers: [tier("default", [P])] }),
  ];

  /** Repeatedly programs `change` and `revert` under traffic, and asserts that no denied packet gets through. */
  const alternate = async (change: readonly ToDataplane[], revert: readonly ToDataplane[]): Promise<void> => {
    const before = counts();
    let batches = 0;
    for (; batches < MINIMUM.batches || counts().received < before.received + MINIMUM.packets; batches++) {
      await program(...(batches % 2 === 0 ? change : revert));
      if (batches % 50 === 0) await new Promise((resolve) => setImmediate(resolve));
    }
    if (batches % 2 === 1) await program(...revert);
    const after = counts();
    assert.equal(after.passed - before.passed, 0n, `packets leaked during ${batches} batches`);
  };

  it("leaks no packets while an address moves between the hash set and the interval set", async () => {
    await program(...fixture(`${SOURCE}/32`));
    const wide = ["10.65.0.0/30"];
    await alternate([ipSetDelta("s:denied", wide, [`${SOURCE}/32`])], [ipSetDelta("s:denied", [`${SOURCE}/32`], wide)]);
  });

  it("leaks no packets while an address moves between kernel sets that both have other members", async () => {
    await program(ipSet("s:denied", "NET", `${SOURCE}/32`, "10.99.0.1/32", "10.98.0.0/16"));
    const wide = ["10.65.0.0/30"];
    await alternate([ipSetDelta("s:denied", wide, [`${SOURCE}/32`])], [ipSetDelta("s:denied", [`${SOURCE}/32`], wide)]);
  });

  it("leaks no packets while a policy switches to another CIDR set", async () => {
    await program(ipSet("s:denied", "NET", "10.65.0.0/30"));
    await alternate(
      [ipSet("s:others", "NET", "10.65.0.0/29"), deny("s:others"), { msg: "IPSetRemove", id: "s:denied" }],
      [ipSet("s:denied", "NET", "10.65.0.0/30"), deny("s:denied"), { msg: "IPSetRemove", id: "s:others" }],
    );
  });

  /** Moves the rules to the standby tables and back, repeatedly and under traffic. `between` runs while they are away. */
  const swapTables = async (between = (): void => {}): Promise<void> => {
    const { received } = counts();
    // Run at least 60 rounds: enough to leak packets if the table were deleted and recreated in one transaction.
    for (let rounds = 0; rounds < 60 || counts().received < received + MINIMUM.packets; rounds++) {
      assert(programmer.moveToStandby());
      between();
      await programmer.apply();
      await new Promise((resolve) => setImmediate(resolve));
    }
  };

  /** Returns the number of packets dropped so far. Pauses the traffic, because the counters are read one at a time. */
  const countDropped = async (): Promise<bigint> => {
    lab.nft("add rule ip probe gate drop");
    nft.waitForPackets();
    const { received, passed } = counts();
    lab.nft("flush chain ip probe gate");
    return received - passed;
  };

  it("leaks no packets while the table is rebuilt repeatedly", async () => {
    const others = Array.from({ length: 2000 }, (_, i) => `10.70.${i >> 5}.${(i & 31) * 8}/30`);
    await program(ipSet("s:denied", "NET", "10.65.0.0/30", ...others), deny("s:denied"));
    const { passed } = counts();
    await swapTables();
    assert.equal(counts().passed - passed, 0n, "packets leaked");
  });

  it("drops no allowed packets while the table is rebuilt repeatedly", async () => {
    await program(...fixture());
    const dropped = await countDropped();
    await swapTables();
    assert.equal((await countDropped()) - dropped, 0n);
  });

  it("drops no allowed packets while a hand-over deletes the standby tables", async () => {
    await program(...fixture());
    const dropped = await countDropped();
    await swapTables(() => deleteTables(nft, findHandOverTables(nft)));
    assert.equal((await countDropped()) - dropped, 0n);
  });

  // A hypervisor can pause a CPU in the middle of a packet. Here, 500,000 counters delay every packet instead.
  describe("with packets that take milliseconds to pass the forward hook", () => {
    const ROUNDS = 10;

    /**
     * Among chains of one priority, the newest runs first. The delay therefore comes before the existing tables, and
     * after any table that is created later.
     */
    const addDelay = (counters = 500_000): void => {
      deleteTables(nft, [{ family: "ip", name: "delay" }]);
      lab.nft(`table ip delay {
        chain thousand { ${"counter;".repeat(1000)} }
        chain hundred-thousand { ${"jump thousand;".repeat(100)} }
        chain delay { type filter hook forward priority 0; ${"jump hundred-thousand;".repeat(counters / 100_000)} }
      }`);
    };

    const moveAndReturn = async (): Promise<void> => {
      assert(programmer.moveToStandby());
      await programmer.apply();
    };

    const handOver = async (): Promise<void> => {
      assert(programmer.moveToStandby());
      addDelay();
      deleteTables(nft, findHandOverTables(nft));
      await programmer.apply();
    };

    const startBehindBlock = async (): Promise<void> => {
      blockWorkloads(nft, { interfacePrefixes: ["cali"], podCidrs: [] });
      assert(programmer.moveToStandby());
      const standby = findHandOverTables(nft).filter(({ name }) => name !== STARTUP_TABLE);
      deleteTables(nft, standby);
      // The packet must outlast the reads that precede the removal.
      addDelay(3_000_000);
      using kernel = closing(openHostKernel());
      const context = new ApplyContext({ counters: zeroCounters(), kernel, log: () => {} }, 0);
      await programmer.apply();
      new TemporaryRulesRemoval(STARTUP_TABLE).apply(context);
      assert.deepEqual(context.failures, []);
    };

    /** Fails a write six times, after which the programmer rebuilds the tables. */
    const rebuild = async (round: number): Promise<void> => {
      const refuse = (): never => {
        throw new NftError("injected", { code: NFT_ERROR_CODES.refused, op: "Run transaction" });
      };
      mock.method(nft, "run", refuse, { times: 6 });
      await program(ipSetDelta("s:denied", [`10.99.1.${round}/32`], []));
      assert.notDeepEqual(findHandOverTables(nft), [], "the tables were not rebuilt");
    };

    /** Repeats `replace`, and returns how many packets passed and how many were dropped meanwhile. */
    const countDuring = async (
      replace: (round: number) => Promise<void>,
    ): Promise<{ passed: bigint; dropped: bigint }> => {
      const droppedBefore = await countDropped();
      const passedBefore = counts().passed;
      for (let round = 0; round < ROUNDS; round++) {
        deleteTables(nft, findHandOverTables(nft));
        addDelay();
        await replace(round);
      }
      const dropped = (await countDropped()) - droppedBefore;
      return { passed: counts().passed - passedBefore, dropped };
    };

    const replacements = {
      "a move to the standby tables and back": moveAndReturn,
      "a rebuild after failed writes": rebuild,
    };

    for (const [name, replace] of Object.entries({ ...replacements, "a hand-over": handOver }))
      it(`${name} drops no allowed packets`, async () => {
        await program(...fixture());
        const { passed, dropped } = await countDuring(replace);
        assert.equal(dropped, 0n);
        assert.notEqual(passed, 0n);
      });

    for (const [name, replace] of Object.entries({ ...replacements, "lifting the startup block": startBehindBlock }))
      it(`${name} leaks no packets`, async () => {
        await program(...fixture(`${SOURCE}/32`));
        const { passed, dropped } = await countDuring(replace);
        assert.equal(passed, 0n);
        assert.notEqual(dropped, 0n);
      });
  });
});
