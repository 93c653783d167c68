/**
 * Divides everything that `.ci/run` leaves out or shortens into shards. The whole takes most of a day on two cores, so
 * one command for it would lose too much to an interruption, and could not spread over machines.
 */
import type { Network } from "../../harness/real-cluster/install.ts";
import { SMOKE_GUESTS } from "../../harness/vm/smoke-guests.ts";
import { OBJECT_SHARDS } from "../hostile-tenant/scenario.ts";
import { SCENARIOS } from "../registry.ts";
import { SEEDS_PER_TABLE } from "../robustness/scenario.ts";

export interface Shard {
  readonly name: string;
  /** The arguments of `npm run`. */
  readonly args: readonly string[];
}

const TEST_FILE_SHARDS = 6;
/** The long form of each of these files takes as long as a whole shard of other files, so it is a shard of its own. */
const LONGEST_TEST_FILES = ["compare.random", "partial-input.random"];

/** The flags of each part of a scenario, by the part's name. */
type Parts = Readonly<Record<string, readonly string[]>>;

function byNetwork(...networks: Network[]): Parts {
  return Object.fromEntries(networks.map((network) => [network, [`--network=${network}`]]));
}

function byStage(...stages: string[]): Parts {
  return Object.fromEntries(stages.map((stage) => [stage, [`--only=${stage}`]]));
}

/** Returns the numbers from 1 to `count`. */
function numbers(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1);
}

/** Returns all shards. A scenario is one shard unless it is divided here, so a new one cannot be forgotten. */
export function listShards(seed: number): Shard[] {
  const divided: Readonly<Record<string, Parts>> = {
    // Consecutive seeds run all of its faults.
    robustness: Object.fromEntries(numbers(SEEDS_PER_TABLE).map((n) => [n, [`--seed=${seed + n - 1}`]])),
    "hostile-tenant": byStage("requests", ...OBJECT_SHARDS),
    "real-cluster": { ...byNetwork("ptp", "bridge", "bulrush"), ...byStage("without-manager", "rollback") },
    "no-harm": byNetwork("ptp", "bridge", "flannel-like", "bulrush"),
    adopt: byNetwork("bridge", "bulrush"),
    conformance: byNetwork("bridge", "bulrush"),
    // It only repeats the short forms of other scenarios.
    "shared-clusters": {},
  };
  const scenarios = SCENARIOS.flatMap(({ name }): Shard[] => {
    const args = ["e2e", "--", name];
    const parts = divided[name];
    if (parts === undefined) return [{ name, args }];
    return Object.entries(parts).map(([part, flags]) => ({ name: `${name}/${part}`, args: [...args, ...flags] }));
  });
  const longestFiles = LONGEST_TEST_FILES.map((file) => ({ name: `long/${file}`, args: ["test:long", "--", file] }));
  const exceptLongest = LONGEST_TEST_FILES.map((file) => `--except=${file}`);
  const testFiles = numbers(TEST_FILE_SHARDS).map((n) => ({
    name: `long/${n}`,
    args: ["test:long", "--", `--shard=${n}/${TEST_FILE_SHARDS}`, ...exceptLongest],
  }));
  const guestNames = [...SMOKE_GUESTS.map(({ name }) => name), "package"];
  const guests = guestNames.map((name) => ({ name: `vm/${name}`, args: ["test:vm", "--", name] }));
  // The pattern matches every file of the suite, and names no guest.
  const vmSuite = { name: "vm/suite", args: ["test:vm", "--", ".test.ts"] };
  return [...testFiles, ...longestFiles, ...scenarios, vmSuite, ...guests];
}
