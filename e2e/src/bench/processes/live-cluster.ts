/**
 * The writes of a cluster in use. Most of them change nothing that a node needs, so a benchmark that only creates and
 * deletes pods would not show what they cost.
 */
import { paced, type BenchTestbed } from "./testbed.ts";
import type { Write } from "./workload.ts";

/** The default of the kubelet's `nodeStatusReportFrequency`. */
const SECONDS_PER_STATUS_REPORT = 300;
/** An assumption: controllers annotate one object of each namespace in this time. */
const SECONDS_PER_ANNOTATION = 300;

/** Writes events at an even pace. */
export async function writeAtRate(
  testbed: BenchTestbed,
  seconds: number,
  perSecond: number,
  nextWrites: () => readonly Write[],
): Promise<void> {
  const count = Math.round(perSecond * seconds);
  for await (const _ of paced(count, perSecond)) await testbed.write(nextWrites());
}

/** Writes the status reports of the other nodes' kubelets, each node in turn. */
export function writeStatusReports(testbed: BenchTestbed, seconds: number, perSecond: number): Promise<void> {
  return writeAtRate(testbed, seconds, perSecond, () => [testbed.workload.nextStatusReport()]);
}

/** Writes kubelets' status reports and controllers' annotations at their ordinary rates. */
export async function writeReportsAndAnnotations(testbed: BenchTestbed, seconds: number): Promise<void> {
  const { workload } = testbed;
  const { nodes, namespaces } = workload.size;
  await Promise.all([
    writeStatusReports(testbed, seconds, nodes / SECONDS_PER_STATUS_REPORT),
    writeAtRate(testbed, seconds, namespaces / SECONDS_PER_ANNOTATION, () => [workload.nextAnnotation()]),
  ]);
}
