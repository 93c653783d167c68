import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, beforeEach, test, type TestContext } from "node:test";
import { openLoopbackSender } from "@bulrush/netlink";
import { NFT_ERROR_CODES, type NftConnection, NftError, openNftConnection, Transaction } from "@bulrush/nftables";
import { kernelTests, waitFor } from "@bulrush/testkit";
import { testConfig } from "../../testing/config.ts";
import { type KernelDataplane, startKernelDataplane } from "../../testing/kernel-dataplane.ts";
import { KernelLab } from "../../testing/kernel-lab.ts";
import { IN_SYNC, policy, policyId, rule, tier, workload, workloadRemove } from "../../testing/messages.ts";
import { listId } from "../policy/render/rule/domain-match.ts";
import { KernelDomainSet, elementOf } from "./domain-set.ts";
import { encodeResolutions, resolutionsRecord } from "./saved-resolutions.ts";

const POD = "10.65.0.7";
/** The agent knows this address from its saved file. */
const SAVED = "203.0.113.1";
const NEVER_RESOLVED = "203.0.113.2";
const HOUR_MS = 3_600_000;
const P = policyId("gnp/names");
const BY_NAME = rule("allow", { dst_domains: ["example.com"] });
const ENDPOINT = { name: "calia", ipv4_nets: [`${POD}/32`], tiers: [tier("default", [], [P])] };
const MESSAGES = [policy(P, [], [BY_NAME]), workload("a", ENDPOINT), IN_SYNC];
/** The same, after another pod has taken the address. */
const SUCCESSOR_MESSAGES = [policy(P, [], [BY_NAME]), workload("b", ENDPOINT), IN_SYNC];

function refuse(): never {
  throw new NftError("injected", { code: NFT_ERROR_CODES.refused, op: "Run transaction" });
}

/** Sends real packets after each transaction of a table's replacement, so that every intermediate state is checked. */
kernelTests(import.meta.filename, () => {
  let lab: KernelLab;
  let nft: NftConnection;
  let set: KernelDomainSet;
  let stateDir: string;
  /** The addresses that the pod may reach. */
  let resolved: string[];

  before(() => {
    lab = new KernelLab();
    lab.addPod("a", POD);
    lab.run("sysctl -qw net.ipv4.ip_forward=1");
    lab.run("ip route add 203.0.113.0/24 via 192.168.7.2");
    nft = openNftConnection();
    set = new KernelDomainSet(openLoopbackSender, testConfig().marks);
  });
  after(() => {
    set.close();
    nft.close();
    lab.close();
  });
  beforeEach(() => {
    lab.nft(`flush ruleset
      table ip probe {
        set passed { type ipv4_addr; flags dynamic; }
        chain behind { type filter hook forward priority 10; add @passed { ip daddr } drop; }
      }`);
    stateDir = mkdtempSync(join(tmpdir(), "resolutions-"));
    const saved = [{ names: ["example.com"], address: SAVED, expiresAtMs: Date.now() + HOUR_MS }];
    writeFileSync(resolutionsRecord(stateDir), encodeResolutions([[`calia default/a ${POD}`, saved]], 0));
    resolved = [SAVED];
  });
  afterEach(() => rmSync(stateDir, { recursive: true }));

  const start = (settings: Record<string, string> = {}): KernelDataplane =>
    startKernelDataplane({ StateDir: stateDir, HandOverOnStop: "true", ...settings });

  /** Opens another address as the DNS thread does, without the report that follows. */
  const resolveAnother = (): void => {
    const address = `203.0.113.${10 + resolved.length}`;
    assert.equal(set.write(elementOf(listId(["example.com"]), POD, address, address), HOUR_MS), undefined);
    resolved.push(address);
  };

  /** Starts a new flow to each resolved address and to another one, and returns those with the wrong verdict. */
  const findWrongVerdicts = (): string[] => {
    const addresses = [...resolved, NEVER_RESOLVED];
    const sends = addresses.map((address) => `echo > /dev/udp/${address}/443`);
    nft.run(new Transaction().flushSet({ family: "ip", name: "probe" }, "passed"));
    execFileSync("ip", ["netns", "exec", "a", "bash", "-c", sends.join(";")]);
    const passed = nft.setElements("ip", "probe", "passed") ?? new Set();
    return addresses.filter((address) => passed.has(address) !== resolved.includes(address));
  };

  /** Returns a list that grows by the wrong verdicts after each of the dataplane's transactions. */
  const probeEachStep = (t: TestContext, { kernel }: KernelDataplane, afterStep = (): void => {}): string[][] => {
    const steps: string[][] = [];
    const run = kernel.nft.run.bind(kernel.nft);
    t.mock.method(kernel.nft, "run", (transaction: Transaction) => {
      run(transaction);
      afterStep();
      steps.push(findWrongVerdicts());
    });
    return steps;
  };

  /** Refuses the next six transactions. The seventh attempt rebuilds the tables. */
  const forceRebuild = (t: TestContext, { kernel }: KernelDataplane): void => {
    t.mock.method(kernel.nft, "run", refuse, { times: 6 });
  };

  const assertNoWrongVerdict = (steps: readonly string[][]): void => {
    assert.ok(steps.length >= 3, "no table was replaced");
    assert.deepEqual(
      steps,
      steps.map(() => []),
    );
  };

  test("a rebuild keeps resolved addresses open, including those that are resolved meanwhile", async (t) => {
    const dataplane = start();
    t.after(() => dataplane.stop());
    await dataplane.send(...MESSAGES);
    const steps = probeEachStep(t, dataplane, resolveAnother);
    forceRebuild(t, dataplane);
    await dataplane.send(policy(P, [], [BY_NAME, rule("deny")]));
    assert.ok(nft.isActive("ip", "calico-standby"), "the tables were not rebuilt");
    assertNoWrongVerdict(steps);
  });

  test("a hand-over and the return from it keep resolved addresses open", async (t) => {
    const first = start();
    await first.send(...MESSAGES);
    resolveAnother();
    const stepsAway = probeEachStep(t, first);
    await first.stop();

    const second = start();
    t.after(() => second.stop());
    const stepsBack = probeEachStep(t, second);
    await second.send(...MESSAGES);
    assert.ok(!nft.isActive("ip", "calico-standby"), "the rules did not return");
    assertNoWrongVerdict(stepsAway);
    assertNoWrongVerdict(stepsBack);
  });

  const makeDormant = (): void => lab.nft("add table ip calico { flags dormant; }");
  /** Ways to stop an agent so that the kernel ignores the writes of the next one, until that has written its rules. */
  const interruptions = {
    "a hand-over and a change of the mark mask": { HandOverOnStop: "true", NftablesMarkMask: "0x000000ff" },
    "a change of the mark mask": { HandOverOnStop: "false", NftablesMarkMask: "0x000000ff" },
    "a crash that left the table dormant": { HandOverOnStop: "false" },
  };

  for (const [name, settings] of Object.entries(interruptions))
    test(`a pod does not inherit the addresses that its address's previous owner resolved, after ${name}`, async (t) => {
      const first = start(settings);
      await first.send(...MESSAGES);
      assert.deepEqual(findWrongVerdicts(), []);
      await first.stop();
      if (!("NftablesMarkMask" in settings)) makeDormant();

      const second = start();
      t.after(() => second.stop());
      await second.send(...SUCCESSOR_MESSAGES);
      assert.deepEqual(findWrongVerdicts(), [SAVED], "the saved address must now be denied");
    });

  test("a pod does not inherit resolved addresses from a dormant table beside an active standby table", async (t) => {
    const first = start();
    await first.send(...MESSAGES);
    // The hand-over is interrupted before its last step.
    const run = first.kernel.nft.run.bind(first.kernel.nft);
    t.mock.method(first.kernel.nft, "run", (transaction: Transaction) => {
      const deletesTable = transaction.operations.some(({ kind }) => kind === "delete-table");
      return deletesTable ? refuse() : run(transaction);
    });
    await first.stop();
    assert.match(lab.run("nft list table ip calico"), /flags dormant/);
    assert.ok(nft.isActive("ip", "calico-standby"));

    const second = start();
    t.after(() => second.stop());
    await second.send(...SUCCESSOR_MESSAGES);
    assert.deepEqual(findWrongVerdicts(), [SAVED], "the saved address must now be denied");
  });

  /** Commands after which the table ignores a running agent's writes. */
  const damages = {
    "is dormant": "add table ip calico { flags dormant; }",
    "has lost its update rules": "flush chain ip calico cali-dns-OUTPUT",
  };

  for (const [name, command] of Object.entries(damages))
    test(`a rebuild does not copy a deleted pod's addresses from a table that ${name}`, async (t) => {
      const dataplane = start();
      t.after(() => dataplane.stop());
      await dataplane.send(...MESSAGES);
      lab.nft(command);
      forceRebuild(t, dataplane);
      await dataplane.send(workloadRemove("a"), workload("b", ENDPOINT), policy(P, [], [BY_NAME, rule("deny")]));
      assert.ok(nft.isActive("ip", "calico-standby"), "the tables were not rebuilt");
      assert.deepEqual(findWrongVerdicts(), [SAVED], "the saved address must now be denied");
    });

  test("the repair of a dormant table keeps resolved addresses, and does not count their set as drift", async (t) => {
    const dataplane = start();
    t.after(() => dataplane.stop());
    await dataplane.send(...MESSAGES);
    makeDormant();
    await waitFor("the table is repaired", () => dataplane.status()?.counters.drift.chain === 1);
    assert.equal(dataplane.status()?.counters.drift.set, 0);
    assert.deepEqual(findWrongVerdicts(), []);
  });

  test("a restart opens a saved address that a dormant table lacks", async (t) => {
    const first = start({ HandOverOnStop: "false" });
    await first.send(...MESSAGES);
    await first.stop();
    assert.equal(set.write(elementOf(listId(["example.com"]), POD, SAVED, SAVED), 0), undefined);
    makeDormant();

    const second = start();
    t.after(() => second.stop());
    await second.send(...MESSAGES);
    assert.deepEqual(findWrongVerdicts(), []);
  });
});
