/** The setup and the rows that the cases of `processes` share. They run the source, the earlier release and Calico. */
import { writeFileSync } from "node:fs";
import { must } from "@bulrush/base";
import { waitFor } from "@bulrush/testkit";
import { type BenchRow, digits } from "@bulrush/testkit/bench";
import { EARLIER, earlierBundle } from "../../harness/earlier-release.ts";
import { track } from "../conntrack/track.ts";
import { useChartSettings } from "./chart-settings.ts";
import type { MixName } from "./mixes.ts";
import type { Stack } from "./stack.ts";
import { BenchTestbed } from "./testbed.ts";
import type { Pod, SizeName } from "./workload.ts";

export const MIB: number = 2 ** 20;
export const TRACKED_CONNECTIONS = 20_000;
export const CONNTRACK_SYSCTL = "/proc/sys/net/netfilter/nf_conntrack";

/** The results of the source, the earlier release and Calico, which is the order of the stacks. */
export type Values = readonly (number | undefined)[];

export interface Targets {
  /** The upper bound on the ratio to Calico. It is dropped if Calico does not run. */
  readonly limit?: number | undefined;
  readonly valueLimit?: number | undefined;
}

/** Starts a testbed whose stacks have the chart's settings. The caller starts their processes. */
export async function startSideBySide(size: SizeName, bundle: string, mix: MixName): Promise<BenchTestbed> {
  const others = { earlier: await earlierBundle(), calico: process.env["BULRUSH_CALICO_BIN"] };
  const testbed = await BenchTestbed.start(size, bundle, { mix, ...others });
  await useChartSettings(testbed);
  // Only the measured replica has clients, and it must keep them.
  testbed.stacks[0].configure("typha", { TYPHA_CONNECTIONREBALANCEBELOWLIMIT: "false" });
  return testbed;
}

/** Waits until the manager has annotated every policy, because those writes are events for all Typhas. */
export async function waitForPolicyStatus({ kube }: BenchTestbed): Promise<void> {
  const hasStatus = async (): Promise<boolean> =>
    (await kube.admin.list("networking.k8s.io/v1", "NetworkPolicy")).every(({ metadata }) =>
      JSON.stringify(metadata).includes('"bulrush.io/status":"Enforced'),
    );
  await waitFor("every policy is reported as enforced", hasStatus, { timeoutMs: 300_000, intervalMs: 3000 });
}

/** Deletes and recreates a pod that the measured node admits, and waits until every kernel has followed. */
export async function waitForKernels(testbed: BenchTestbed, witness: Pod): Promise<void> {
  for (const isPresent of [false, true]) {
    await testbed.write(testbed.workload.toggle(witness).slice(0, 1));
    for (const stack of testbed.stacks)
      await waitFor(`${stack.name} has followed the churn`, () => stack.hasInSet(witness.address) === isPresent, {
        timeoutMs: 120_000,
        intervalMs: 200,
      });
  }
}

/** Fills a node's conntrack table with flows that outlast the run, and that belong to no pod. */
export function trackConnections({ host, typhaHost }: Stack): void {
  host.run(() => writeFileSync(`${CONNTRACK_SYSCTL}_udp_timeout`, "86400"));
  track(host, typhaHost, TRACKED_CONNECTIONS);
}

type Figures = Omit<BenchRow, "bench" | "case" | "metric" | "unit">;

/** Returns a row's figures, with the earlier release as `floor`, and the ratio to Calico. */
export function compare([value = Number.NaN, floor, reference]: Values, { limit, valueLimit }: Targets): Figures {
  const hasRatio = reference !== undefined && reference > 0;
  return {
    value: digits(value),
    ...(floor !== undefined && { floor: digits(floor) }),
    ...(reference !== undefined && { reference: digits(reference) }),
    ...(hasRatio && { ratio: digits(value / reference) }),
    ...(hasRatio && limit !== undefined && { limit }),
    ...(valueLimit !== undefined && { valueLimit }),
  };
}

/** A row has one ratio, so a target against the earlier release needs a row of its own. */
export function compareWithEarlier(
  name: string,
  condition: string,
  [value, floor]: Values,
  limit: number,
): Figures & Pick<BenchRow, "metric"> {
  const ratio = digits(must(value, "a result") / must(floor, "the earlier release's result"));
  return { metric: `${name}, against ${EARLIER.version}, ${condition}`, ...compare([value, floor], {}), ratio, limit };
}

export function printRow(row: Omit<BenchRow, "bench">): void {
  process.stdout.write(`${JSON.stringify({ bench: "processes", ...row })}\n`);
}
