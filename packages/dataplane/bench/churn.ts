import { seededRandom, systemClock } from "@bulrush/base";
import { Transaction } from "@bulrush/nftables";
import type { ToDataplane } from "@bulrush/proto";
import { digits, quantile } from "@bulrush/testkit/bench";
import { openHostKernel } from "../src/kernel/host-kernel.ts";
import { createDataplane } from "../src/loop/dataplane.ts";
import { testConfig } from "../src/testing/config.ts";
import type { BenchOptions } from "./timing.ts";
import { endpoint, member, policy, createFixture } from "./fixture.ts";

const SIZES = { sets: 1000, members: 100, policies: 1000 } as const;
const POLICIES_PER_ENDPOINT = 10;
const CHANGES_PER_SECOND = 1000;
const TICK_MS = 20;

/**
 * Measures commit latency and CPU use under 1,000 changes per second on a host with 10,000 rules. The mix is 80% IP set
 * members, 10% policies and 10% endpoints. Applies are limited to ten per second, so most changes wait for the next
 * apply.
 */
export async function churn({ print, quick }: BenchOptions): Promise<void> {
  const kernel = openHostKernel();
  const sentMs: number[] = [];
  const latenciesMs: number[] = [];
  let wake: (() => void) | undefined;
  let appliedSequence = -1;
  const dataplane = createDataplane({
    config: testConfig({ Ipv6Support: "false" }),
    kernel,
    clock: systemClock({ keepAlive: true }),
    random: seededRandom(1),
    events: {
      onApplied: (sequence) => {
        const nowMs = performance.now();
        for (; appliedSequence < sequence; appliedSequence++)
          latenciesMs.push(nowMs - (sentMs[appliedSequence + 1] ?? nowMs));
        wake?.();
      },
      onFatal: (error) => {
        throw error;
      },
    },
  });
  const waitForApplied = async (sequence: number): Promise<void> => {
    while (appliedSequence < sequence) await new Promise<void>((resolve) => (wake = resolve));
  };
  let sequence = 0;
  const send = async (messages: readonly ToDataplane[]): Promise<void> => {
    sentMs[sequence] = performance.now();
    await dataplane.send(messages);
    dataplane.mark(sequence++);
  };
  await send([...createFixture(SIZES, POLICIES_PER_ENDPOINT), { msg: "InSync" }]);
  await waitForApplied(0);
  latenciesMs.length = 0;
  const seconds = quick ? 5 : 20;
  const cpu = process.cpuUsage();
  const startMs = performance.now();
  let change = 0;
  let maxBatchSize = 0;
  while (change < seconds * CHANGES_PER_SECOND) {
    const due = Math.min(seconds * CHANGES_PER_SECOND, ((performance.now() - startMs) * CHANGES_PER_SECOND) / 1000);
    const messages: ToDataplane[] = [];
    for (; change < due; change++) messages.push(createChange(change));
    maxBatchSize = Math.max(maxBatchSize, messages.length);
    if (messages.length > 0) await send(messages);
    await new Promise((resolve) => setTimeout(resolve, TICK_MS));
  }
  await waitForApplied(sequence - 1);
  const { system, user } = process.cpuUsage(cpu);
  const wallMs = performance.now() - startMs;
  await dataplane.stop();
  kernel.nft.run(new Transaction().deleteTable({ family: "ip", name: "calico" }));
  kernel.close();
  const base = { bench: "churn", case: { changes: `${CHANGES_PER_SECOND}/s`, seconds } } as const;
  print({ ...base, metric: "CPU share", value: digits((user + system) / 1000 / wallMs), unit: "cores" });
  print({ ...base, metric: "change to commit, median", value: digits(quantile(latenciesMs, 0.5)), unit: "ms" });
  print({ ...base, metric: "change to commit, p99", value: digits(quantile(latenciesMs, 0.99)), unit: "ms" });
  print({ ...base, metric: "most changes in one send", value: maxBatchSize, unit: "changes" });
}

function createChange(change: number): ToDataplane {
  const kind = change % 10;
  if (kind === 0) return policy(change % SIZES.policies, SIZES.sets, 1 + (change % 7));
  if (kind === 1) {
    const first = (change * POLICIES_PER_ENDPOINT) % SIZES.policies;
    return endpoint(
      POLICIES_PER_ENDPOINT,
      Math.floor((change * POLICIES_PER_ENDPOINT) / SIZES.policies) % 2 === 0 ? "Pass" : "Deny",
      first - (first % POLICIES_PER_ENDPOINT),
    );
  }
  const set = change % SIZES.sets;
  const members = [member(set, 200)];
  const added = Math.floor(change / SIZES.sets) % 2 === 0;
  return {
    msg: "IPSetDeltaUpdate",
    id: `s:${set}`,
    added_members: added ? members : [],
    removed_members: added ? [] : members,
  };
}
