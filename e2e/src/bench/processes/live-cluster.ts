/**
 * The writes of a cluster in use. Most of them change nothing that a node needs, so a benchmark that only creates and
 * deletes pods would not show what they cost.
 */
import { must, seededRandom } from "@bulrush/base";
import { SECONDS_PER_POD_EVENT } from "./install.ts";
import { paced, type BenchTestbed } from "./testbed.ts";
import type { Pod, Write } from "./workload.ts";

/** The default of the kubelet's `nodeStatusReportFrequency`. */
const SECONDS_PER_STATUS_REPORT = 300;
/** An assumption: controllers annotate one object of each namespace in this time. */
const SECONDS_PER_ANNOTATION = 300;

async function writeAtRate(
  testbed: BenchTestbed,
  seconds: number,
  perSecond: number,
  nextWrites: (event: number) => readonly Write[],
): Promise<void> {
  const count = Math.round(perSecond * seconds);
  for await (const event of paced(count, perSecond)) await testbed.write(nextWrites(event));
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

/** Yields the pods to toggle, without end, so that one random app after another replaces its pods one by one. */
function* rolloutOrder(pods: readonly Pod[]): Generator<Pod, never> {
  const random = seededRandom(4);
  const apps = [...Map.groupBy(pods, ({ appNumber }) => appNumber).values()];
  for (;;) {
    const app = must(apps[Math.floor(random() * apps.length)], "an app");
    for (const pod of app) yield* [pod, pod];
  }
}

/**
 * Writes full events at the ordinary rate. Half of them belong to rollouts of `pods`, and the others change the pods
 * that `scattered` yields.
 */
export function writePodEvents(
  testbed: BenchTestbed,
  seconds: number,
  pods: readonly Pod[],
  scattered: Iterator<Pod, never>,
): Promise<void> {
  const { workload } = testbed;
  const rollouts = rolloutOrder(pods);
  return writeAtRate(testbed, seconds, workload.pods.length / SECONDS_PER_POD_EVENT, (event) => {
    const source = event % 2 === 0 ? rollouts : scattered;
    return workload.toggle(source.next().value);
  });
}
