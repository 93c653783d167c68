import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { runCli } from "@bulrush/ctl/testing";
import { familyOf } from "@bulrush/ip";
import { openConntrack } from "@bulrush/netlink";
import { withNetworkNamespace } from "@bulrush/netlink/testing";
import { openNftConnection, Transaction } from "@bulrush/nftables";
import { waitFor } from "@bulrush/testkit";
import { checkTraffic, withNft } from "../../harness/lab/guarded-fixture.ts";
import { WORK_DIR } from "../../harness/lab/layout.ts";
import { assertRulesetKept, type RulesetSnapshot, snapshotRuleset } from "../../harness/lab/ruleset-snapshot.ts";
import { Traffic } from "../../harness/lab/traffic.ts";
import type { Env } from "../../harness/program.ts";
import { calico } from "../../harness/resources.ts";
import { PeakMemory } from "../hostile-tenant/memory.ts";
import type { Scenario } from "../scenario.ts";
import {
  blockPolicy,
  type Blocklist,
  entriesOf,
  ipv4Cidr,
  ipv4Host,
  ipv6Host,
  mixed,
  networkSet,
} from "./blocklist.ts";
import { addressOf, chartLimitMiB, HOST, LargeFixture, MANIFESTS, SERVER, TIMEOUT_MS } from "./fixture.ts";
import { ALLOWED, DENIED, SIZES } from "./sizes.ts";

type Size = readonly [kind: keyof typeof SIZES, count: number];

const QUICK_SIZES: readonly Size[] = [
  ["except", 42_000],
  ["allow", 17_000],
  ["feed", 100_000],
  ["clients", 2001],
];
const OTHER_SIZES: readonly Size[] = [
  ["apps", 3000],
  ["except", 41_000],
  ["allow", 15_000],
  ["feed", 95_000],
  ["clients", 2000],
];
const OVER_BUDGET: Size = ["feed", 160_000];

/** Large enough for its IPv4 addresses to be sharded. */
const QUICK_LIST: Blocklist = { name: "mixed", size: 140_000, sets: 7, entry: mixed };
const FULL_LISTS: readonly Blocklist[] = [
  { name: "addresses", size: 1_000_000, sets: 15, entry: ipv4Host },
  { name: "mixed", size: 1_000_000, sets: 99, entry: mixed },
  { name: "cidrs", size: 1_000_000, sets: 21, entry: ipv4Cidr },
  { name: "ipv6", size: 1_000_000, sets: 25, entry: ipv6Host },
];
/** Longest tolerated pause in allowed traffic. It is generous because the generator stalls on a loaded machine. */
const MAX_GAP_MS = 5000;

/** Runs a step and reports its duration. */
type Timed = (name: string, step: () => Promise<unknown>) => Promise<void>;

export const largePolicies: Scenario = {
  name: "large-policies",
  summary: "Large policies and a blocklist of a million addresses are enforced within the chart's memory limits",
  async run({ quick, progress }) {
    const figures: Record<string, number> = {};
    const fixture = await LargeFixture.start();
    const { cluster } = fixture;
    const spentCpuMs = new Map<object, number>();
    const timed: Timed = async (name, step) => {
      const startMs = performance.now();
      await step();
      figures[`${name} ms`] = Math.round(performance.now() - startMs);
      const usage = (["typha", "agent"] as const).map((component) => {
        const program = component === "typha" ? cluster.typha : cluster.agent(HOST);
        const { cpuMs, initialPeakMB: peakMB } = new PeakMemory(program);
        assert.ok(peakMB * 1e6 < chartLimitMiB(component) * 2 ** 20, `${name}: ${component} used ${peakMB} MB`);
        figures[`${component}PeakMB`] = Math.max(peakMB, figures[`${component}PeakMB`] ?? 0);
        const stepCpuMs = cpuMs - (spentCpuMs.get(program) ?? 0);
        spentCpuMs.set(program, cpuMs);
        return `${component} ${stepCpuMs} ms of CPU, peak RSS ${peakMB} MB`;
      });
      progress(`${name}: ${figures[`${name} ms`]} ms; ${usage.join("; ")}`);
    };
    try {
      for (const size of quick ? QUICK_SIZES : [...OTHER_SIZES, ...QUICK_SIZES])
        await timed(size.join(":"), () => enforceSize(fixture, size));
      await timed(`${OVER_BUDGET.join(":")} refused`, () => refuseSize(fixture, OVER_BUDGET));
      for (const list of quick ? [QUICK_LIST] : FULL_LISTS)
        await enforceBlocklist(
          fixture,
          list,
          (name, step) => timed(`${list.name} ${name}`, step),
          (name, ms) => progress(`${list.name} ${name}: ${(figures[`${list.name} ${name} ms`] = ms)} ms`),
        );
      const warnings = cluster
        .agent(HOST)
        .log()
        .filter(({ msg, part }) => part === "dataplane" && String(msg).startsWith("Failed"));
      assert.deepEqual(warnings, []);
    } finally {
      await cluster.stop();
    }
    return figures;
  },
};

async function enforceSize(fixture: LargeFixture, [kind, count]: Size): Promise<void> {
  const file = fixture.write("large", SIZES[kind](count));
  const { code, err } = await runCli(["validate", "-f", file]);
  assert.equal(code, 0, err);
  await fixture.enforced(file);
  await fixture.probe([ALLOWED], [DENIED]);
}

async function refuseSize(fixture: LargeFixture, [kind, count]: Size): Promise<void> {
  const file = fixture.write("large", SIZES[kind](count));
  for (const { code, err } of [await runCli(["validate", "-f", file]), await fixture.wait(file)]) {
    assert.match(err, /budget/);
    assert.equal(code, 1);
  }
  rmSync(file);
}

/** Loads a blocklist and takes it through its life, while a listed and an unlisted address keep sending. */
async function enforceBlocklist(
  fixture: LargeFixture,
  list: Blocklist,
  timed: Timed,
  record: (name: string, ms: number) => void,
): Promise<void> {
  const { cluster } = fixture;
  const [watched, edited, ...others] = entriesOf(list, 0);
  assert.ok(watched !== undefined && edited !== undefined);
  const writeSet = (set: number, entries = entriesOf(list, set)): string =>
    fixture.write(`feed-${set}`, [networkSet(set, entries)]);
  const files = [fixture.write("block", [blockPolicy("feed == 'bad'")]), writeSet(0)];
  await fixture.enforced(...files);

  const server = must(cluster.network.pod("world/server"), "the server pod").namespace;
  const senders = [watched.unlisted, watched.listed].map((address) => fixture.addOutsider([address]));
  const address = addressOf(SERVER[familyOf(watched.listed)]);
  const traffic = new Traffic(
    senders.map(({ namespace: from }, i) => ({
      name: i === 0 ? "friend" : "stranger",
      kind: "datagrams",
      from,
      to: server,
      address,
      port: 7000 + i,
    })),
  );
  await traffic.start(["friend"]);
  const guarded: Timed = async (name, step) => {
    await timed(name, step);
    checkTraffic(traffic.report(), name, MAX_GAP_MS);
  };
  try {
    // The step of 1,009 visits every kind of entry, every set and every shard.
    const samples = Array.from({ length: 100 }, (_, i) => list.entry(list.size - 1 - i * 1009));
    const probeSamples = (): Promise<void> =>
      fixture.probe(
        samples.map(({ unlisted }) => unlisted),
        samples.map(({ listed }) => listed),
      );
    await guarded("load", async () => {
      for (let set = 1; set < list.sets; set++) files.push(writeSet(set));
      await fixture.enforced(...files);
    });
    await probeSamples();

    const added = list.entry(list.size + 10);
    await guarded("edit one set", () => fixture.enforced(writeSet(0, [watched, ...others, added])));
    await fixture.probe([edited.listed], [added.listed]);

    let port = 1000 + list.sets * 100;
    const editPolicy = (): Promise<void> => {
      const ingress = [{ action: "Deny", protocol: "TCP", destination: { ports: [port++] } }];
      return fixture.enforced(fixture.write("other", [calico("GlobalNetworkPolicy", "other", { order: 1, ingress })]));
    };
    await guarded("edit another policy", editPolicy);

    const restart = async (env: Env = {}): Promise<void> => {
      await cluster.agent(HOST).stop("SIGKILL");
      const snapshot = (): RulesetSnapshot =>
        withNft(fixture.cluster, HOST, (nft) => snapshotRuleset(nft, { skipsSets: true }));
      const before = snapshot();
      await fixture.startAgent(env);
      assertRulesetKept(before, snapshot(), 1, "Restarting the agent");
    };
    await guarded("restart", restart);
    if (list !== QUICK_LIST) {
      await guarded("restart without saved state", () => restart({ FELIX_STATEDIR: join(WORK_DIR, list.name) }));
      // Another selector is another IP set, so the agent writes the whole list at once and briefly has two copies.
      await guarded("change the selector", () => fixture.enforced(fixture.write("block", [blockPolicy("has(feed)")])));
    }
    await probeSamples();

    let slowestMs = 0;
    await guarded("repair", () =>
      waitForRepair(fixture, familyOf(watched.listed), async () => {
        const startMs = performance.now();
        await editPolicy();
        slowestMs = Math.max(slowestMs, Math.round(performance.now() - startMs));
      }),
    );
    record("slowest edit during the drift check", slowestMs);

    await timed("validate", async () => assert.equal((await runCli(["validate", "-f", MANIFESTS])).code, 0));
    const explain = async (source: readonly string[], from: string): Promise<unknown> => {
      const flow = ["--from", from, "--to", "world/server", "--protocol", "TCP", "--port", "80"];
      const { out, err } = await runCli(["explain", ...source, ...flow, "-o", "json"]);
      assert.notEqual(out, "", err);
      return (JSON.parse(out) as { verdict: string }).verdict;
    };
    await timed("explain manifests", async () => assert.equal(await explain(["-f", MANIFESTS], added.listed), "deny"));
    await timed("explain on the agent", async () => {
      const socket = ["--agent", "--socket", join(WORK_DIR, `state-${HOST}`, "agent.sock")];
      assert.deepEqual([await explain(socket, added.listed), await explain(socket, added.unlisted)], ["deny", "allow"]);
    });
  } finally {
    await traffic.stop();
    for (const { name } of senders) cluster.network.removeHost(name);
  }
  forgetFlows(fixture);
  await timed("delete", async () => {
    for (const file of files.slice(2)) rmSync(file);
    await fixture.enforced(writeSet(0, [edited]));
  });
  await fixture.probe([watched.listed], [edited.listed]);
}

/** Empties the host's conntrack table, so that the next list's probes meet no flow of this one. */
function forgetFlows({ cluster }: LargeFixture): void {
  const conntrack = withNetworkNamespace(must(cluster.network.host(HOST), HOST).namespace.path, openConntrack);
  try {
    conntrack.deleteFlowsWhere(() => true);
  } finally {
    conntrack.close();
  }
}

/** Adds an element to the last shard behind the agent's back, and repeats `meanwhile` until the agent has removed it. */
async function waitForRepair({ cluster }: LargeFixture, family: 4 | 6, meanwhile: () => Promise<void>): Promise<void> {
  const agent = cluster.agent(HOST);
  const repairs = (): number => agent.log().filter(({ msg }) => String(msg).startsWith("Repaired nftables")).length;
  const before = repairs();
  const table = { family: family === 4 ? "ip" : "ip6", name: "calico" } as const;
  const element = family === 4 ? "198.51.100.1" : "2001:db8::1";
  const nft = withNetworkNamespace(must(cluster.network.host(HOST), HOST).namespace.path, openNftConnection);
  try {
    const sets = nft.readTable(table.family, table.name, () => new Set())?.sets.values();
    const shard = sets?.find((set) => set.name.endsWith("-15"));
    const { name, key = [], interval } = must(shard, "the last shard");
    nft.run(new Transaction().addElements(table, { name, key, interval }, [element]));
    const isRepaired = (): Promise<boolean> => meanwhile().then(() => repairs() > before);
    await waitFor("the agent repairs the set", isRepaired, { timeoutMs: TIMEOUT_MS, ...agent.whileRunning });
    assert.ok(!nft.setElements(table.family, table.name, name)?.has(element));
  } finally {
    nft.close();
  }
}
