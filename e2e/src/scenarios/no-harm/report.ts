/** Turns observations into failures, which never depend on a duration, and into timings, which never fail a run. */
import { median } from "@bulrush/testkit/bench";
import type { Result } from "./pods.ts";
import { isOpen, type Mode } from "./policies.ts";
import type { Observation, Stage } from "./testbed.ts";

type Run = readonly Observation[];

/** The runs with Bulrush, by policy mode. */
export type Runs = ReadonlyMap<Mode, Run>;

/** Lists what went wrong in a run. The run without Bulrush is judged as "no-policy", which makes it the control. */
export function failuresOf(run: Run, mode: Mode): string[] {
  return run.flatMap(({ client, stage, startMs, results, delivered }) => {
    const failures: string[] = [];
    if (Number.isNaN(startMs)) failures.push("the main container did not start");
    for (const label of client.required) {
      const error = results.find((result) => result.label === label)?.error ?? "no result";
      if (error !== "") failures.push(`${label}: ${error}`);
    }
    // An isolated server's node drops an allowed datagram if it has not heard of the client yet. That is a matter of
    // timing, so it is only counted.
    if (isOpen(mode))
      failures.push(...client.packets.filter((packet) => !delivered.includes(packet)).map((lost) => `lost ${lost}`));
    else if (client.kind === "denied") failures.push(...delivered.map((packet) => `DELIVERED denied ${packet}`));
    return failures.length === 0 ? [] : [`${mode}, ${stage}, ${client.name}: ${failures.join("; ")}`];
  });
}

const inStages = (run: Run, ...stages: Stage[]): Run => run.filter(({ stage }) => stages.includes(stage));
const resultsOf = (run: Run, label: RegExp): Result[] =>
  run.flatMap(({ results }) => results.filter((result) => label.test(result.label)));
const durations = (run: Run, label: RegExp): number[] => resultsOf(run, label).map(({ ms }) => ms);
const startTimes = (run: Run): number[] => run.map(({ startMs }) => startMs).filter((ms) => !Number.isNaN(ms));

const LOOKUP = /lookup$/;
const CONNECT = /^IPv\d connect$/;

/** A number of successes, and the number of attempts. */
type Share = readonly [number, number];

function cleanConnections(run: Run, label: RegExp): Share {
  const results = resultsOf(run, label);
  return [results.filter(({ error, retransmissions }) => error === "" && retransmissions === 0).length, results.length];
}

function packetShare(run: Run, denied: boolean, prefix: string): Share {
  const clients = run.filter(({ client }) => (client.kind === "denied") === denied);
  const count = (packets: string[]): number => packets.filter((packet) => packet.startsWith(prefix)).length;
  return [count(clients.flatMap(({ delivered }) => delivered)), count(clients.flatMap(({ client }) => client.packets))];
}

const formatShare = (share: Share): string => share.join(" of ");
const formatTimes = (ms: number[]): string =>
  ms.length === 0 ? "-" : `${median(ms).toFixed(0)} / ${Math.max(...ms).toFixed(0)}`;

type Row = readonly [title: string, cell: (run: Run) => string];

const ACTIONS = ["glibc lookup", "musl lookup", "Go request", "IPv4 connect", "IPv6 connect", "retried connect"];

function timingRows(title: string, select: (run: Run) => Run): Row[] {
  return [
    [`${title}: pod start`, (run) => formatTimes(startTimes(select(run)))],
    ...ACTIONS.map((label): Row => [`  ${label}`, (run) => formatTimes(durations(select(run), new RegExp(label)))]),
  ];
}

function kindRow(title: string, kind: string, label: RegExp): Row {
  const select = (run: Run): Run => run.filter(({ client }) => client.kind === kind);
  return [title, (run) => formatTimes(durations(select(run), label))];
}

const ROWS: readonly Row[] = [
  ...timingRows("One by one", (run) => inStages(run, "singly")),
  ...timingRows("Reused address", (run) => inStages(run, "reused")),
  ...timingRows("At once", (run) => inStages(run, "burst")),
  kindRow("postStart hook", "post-start", /hook/),
  kindRow("postStart hook in a sidecar", "sidecar", /hook/),
  kindRow("Static pod: retried connect", "static", /retried/),
  kindRow("The same without a mirror pod", "unmirrored", /retried/),
  ["Allowed datagrams delivered", (run) => formatShare(packetShare(run, false, "datagram"))],
  ["Denied clients' packets delivered", (run) => formatShare(packetShare(run, true, ""))],
  ["IPv4 without retransmission", (run) => formatShare(cleanConnections(run, /IPv4 connect/))],
  ["IPv6 without retransmission", (run) => formatShare(cleanConnections(run, /IPv6 connect/))],
];

/** Formats the runs side by side. */
export function formatTimings(baseline: Run, runs: Runs): string {
  const lines = [
    ["Median / maximum in ms", "without Bulrush", ...runs.keys()],
    ...ROWS.map(([title, cell]) => [title, ...[baseline, ...runs.values()].map(cell)]),
  ];
  return lines.map(([title = "", ...cells]) => title.padEnd(34) + cells.map((c) => c.padStart(17)).join("")).join("\n");
}

export interface Target {
  /** Key in the scenario's JSON result. */
  readonly name: string;
  readonly value: number;
  readonly goal: string;
  readonly met: boolean;
}

/** Compares the runs with the targets for a quiet machine. */
export function targetsOf(baseline: Run, runs: Runs): Target[] {
  const all = [...runs.values()].flat();
  const isolated = [...runs].flatMap(([mode, run]) => (isOpen(mode) ? [] : run));
  const open = [...runs].flatMap(([mode, run]) => (isOpen(mode) ? run : []));
  const added = (measure: (run: Run) => number[]): number =>
    Math.round(median(measure(all)) - median(measure(baseline)));
  const atMost = (name: string, value: number, limit: number): Target => ({
    name,
    value,
    goal: `at most ${limit}`,
    met: value <= limit,
  });
  const percent = (name: string, [successes, attempts]: Share, limit: number): Target => ({
    name,
    value: Math.floor((1000 * successes) / attempts) / 10,
    goal: `at least ${limit}`,
    met: 100 * successes >= limit * attempts,
  });
  const singly = (run: Run): Run => inStages(run, "singly", "reused");
  const burst = (run: Run): Run => inStages(run, "burst");
  return [
    atMost(
      "addedLookupMs",
      added((run) => durations(singly(run), LOOKUP)),
      50,
    ),
    atMost(
      "addedBurstLookupMs",
      added((run) => durations(burst(run), LOOKUP)),
      50,
    ),
    atMost("longestLookupMs", Math.floor(Math.max(...durations(all, LOOKUP))), 999),
    ...(open.length > 0 ? [percent("datagramsDeliveredPercent", packetShare(open, false, "datagram"), 100)] : []),
    percent("withoutRetransmissionPercent", cleanConnections(isolated.length > 0 ? isolated : open, CONNECT), 99),
    atMost("agentCpuPerPodMs", Math.round(median(singly(all).map(({ agentCpuMs }) => agentCpuMs))), 150),
  ];
}
