/**
 * Modeled on etcd's robustness tests. Two Typha replicas and three agents run on each datastore. Two agents find Typha
 * through its Service, or on etcd through a DNS name. The third reads the datastore itself.
 *
 * While faults are injected, workload.ts changes policies, sets, labels and the owner of an address. Each version of an
 * object opens different ports, and probes send a packet on every flow 25 times a second. The validator in history.ts
 * is a pure function of the recorded writes and packets. It checks that:
 *
 * - No node enforces an older version of an object than it has enforced.
 * - A flow that is denied before and after a change never passes, and one that is allowed before and after never drops.
 * - No connection that policy denies survives the reuse of its address.
 * - Every node converges.
 *
 * A fault declares its exceptions. A restore may roll nodes back, a killed agent may lose its last second, a reboot may
 * drop packets, and anything may happen until the agent has repaired a damaged ruleset or a rebuilt datastore is
 * complete.
 *
 * After each fault, every replica must serve exactly what the datastore has. A restart while nothing changes must cause
 * no nftables transaction. In a rolling restart, no running replica may list pods again, and the agents must be served
 * again within 2 s. The short form only reports that time, as `worstAdmissionMs`.
 *
 * To add a fault, add a row to one of the `*-faults.ts` tables. Those with a CPU quota are skipped without root.
 *
 * - `--quick` runs an idle and a busy rolling restart, and a hung NetworkPolicy watch, on Kubernetes.
 * - `--seed N` runs a tenth of the faults, and a random pair, on each datastore. Ten consecutive seeds run every fault,
 *   and can run in parallel. The seed determines the faults, but not the timing.
 * - `--only lagging-replica+restore` runs the second fault during the first.
 */
import { join } from "node:path";
import { messageOf, must, seededRandom } from "@bulrush/base";
import { Choices } from "@bulrush/testkit";
import { prepareLabBundle } from "../../harness/bundle.ts";
import { WORK_DIR } from "../../harness/lab/layout.ts";
import { LimitError, type Scenario, type ScenarioOptions } from "../scenario.ts";
import { AGENT_FAULTS } from "./agent-faults.ts";
import { DATASTORE_FAULTS } from "./datastore-faults.ts";
import { type Datastore, openEtcd, openKubernetes } from "./datastores.ts";
import type { Fault } from "./fault.ts";
import { formatHistory, validate } from "./history.ts";
import { KERNEL_FAULTS } from "./kernel-faults.ts";
import { Run } from "./run.ts";
import { DIRECT_NODE, Topology, TYPHA_NODES } from "./topology.ts";
import { TYPHA_FAULTS } from "./typha-faults.ts";

const FAULTS: readonly Fault[] = [...TYPHA_FAULTS, ...DATASTORE_FAULTS, ...AGENT_FAULTS, ...KERNEL_FAULTS];
const DATASTORES = { kubernetes: openKubernetes, etcd: openEtcd };
/** Any this many consecutive seeds run every fault alone on each datastore. */
export const SEEDS_PER_TABLE = 10;
/** Default number of random pairs on each datastore. */
const PAIRS = 1;
const QUICK_ROUNDS = ["idle-rolling-restart", "busy-rolling-upgrade", "hung-policy-watches"];
/** The longest time from a replica's SIGTERM until another serves its agents, in a rolling restart. */
const MAX_ADMISSION_MS = 2000;

/** A fault, and optionally a second one that happens during it. */
type Round = readonly [Fault, (Fault | undefined)?];

function parseRound(text: string): Round {
  const [first, second] = text.split("+").map((name) => {
    const fault = FAULTS.find((each) => each.name === name);
    if (fault !== undefined) return fault;
    throw new Error(`Unknown fault '${name}'. The faults are: ${FAULTS.map((each) => each.name).join(", ")}`);
  });
  return [must(first, "a fault"), second];
}

function planRounds(datastore: Datastore["name"], options: ScenarioOptions, choices: Choices): Round[] {
  const { only, quick, seed, steps = PAIRS } = options;
  const applies = (fault: Fault | undefined): boolean => (fault?.only ?? datastore) === datastore;
  if (quick && datastore === "etcd") return [];
  if (quick || only !== undefined) return (only ?? QUICK_ROUNDS).map(parseRound).filter((each) => each.every(applies));
  // The offset keeps a slow fault from running twice with one seed.
  const share = (seed + (datastore === "etcd" ? SEEDS_PER_TABLE / 2 : 0)) % SEEDS_PER_TABLE;
  const faults = FAULTS.filter(applies);
  const pairs = Array.from({ length: steps }, (): Round => {
    const first = choices.pick(faults.filter(({ pairsWith }) => pairsWith !== undefined));
    const target = choices.pick(first.pairsWith ?? []);
    return [first, choices.pick(faults.filter((fault) => fault.target === target))];
  });
  const singles = faults
    .filter((_, i) => i % SEEDS_PER_TABLE === share)
    .toSorted((a, b) => Number(!a.runsFirst) - Number(!b.runsFirst));
  return [...singles.map((fault): Round => [fault]), ...pairs];
}

async function runRounds(run: Run, rounds: readonly Round[], { seed, progress }: ScenarioOptions): Promise<void> {
  const datastore = run.topology.datastore.name;
  let name = "";
  try {
    await run.start();
    for (const [first, second] of rounds) {
      const startMs = performance.now();
      name = second === undefined ? first.name : `${first.name}+${second.name}`;
      const skipped = first.skip?.() || second?.skip?.();
      if (skipped) {
        progress(`${datastore}: ${name} skipped. ${skipped}`);
        run.figures.skippedRounds++;
        continue;
      }
      run.note(`FAULT ${name}; the victim is ${run.victim.name}`);
      const change = (): Promise<void> => run.change();
      await first.inject(run, second === undefined ? change : () => second.inject(run, change));
      await run.endRound();
      progress(`${datastore}: ${name} passed in ${Math.round((performance.now() - startMs) / 1000)} s`);
    }
  } catch (cause) {
    const violations = validate(run.history);
    const lines = [
      run.topology.logs(),
      "--- history",
      formatHistory(run.history, Math.min(run.roundStartMs, violations[0]?.atMs ?? Infinity), performance.now()),
      `--- Seed ${seed} failed on ${datastore} in '${name}': ${messageOf(cause)}`,
      ...violations.map(({ property, text }) => `${property}: ${text}`),
    ];
    throw new Error(lines.join("\n"), { cause });
  }
  await run.stop();
}

export const robustness: Scenario = {
  name: "robustness",
  summary: "Under faults of the datastore, Typha, agents and kernels, no node goes back in time, leaks or drops",
  needsKube: true,
  prepare: prepareLabBundle,
  async run(options) {
    const figures = {
      rounds: 0,
      skippedRounds: 0,
      writes: 0,
      packets: 0,
      admissions: 0,
      refusals: 0,
      worstAdmissionMs: 0,
    };
    // The plan has a generator of its own, because the number of random writes depends on timing.
    const planner = new Choices(seededRandom(options.seed));
    for (const name of ["etcd", "kubernetes"] as const) {
      const rounds = planRounds(name, options, planner);
      if (rounds.length === 0) continue;
      const nodes = options.quick ? TYPHA_NODES : [...TYPHA_NODES, DIRECT_NODE];
      const topology = await Topology.create(join(WORK_DIR, name), DATASTORES[name], nodes);
      const run = new Run(topology, new Choices(seededRandom(planner.below(2 ** 31))));
      await runRounds(run, rounds, options);
      figures.rounds += rounds.length - run.figures.skippedRounds;
      figures.skippedRounds += run.figures.skippedRounds;
      figures.writes += run.history.writes.length;
      figures.packets += run.history.packets.length;
      figures.admissions += run.figures.admissions;
      figures.refusals += run.figures.refusals;
      figures.worstAdmissionMs = Math.max(figures.worstAdmissionMs, run.figures.worstAdmissionMs);
    }
    if (!options.quick && figures.worstAdmissionMs > MAX_ADMISSION_MS)
      throw new LimitError(`In a rolling restart, a node waited more than ${MAX_ADMISSION_MS} ms`, figures);
    return figures;
  },
};
