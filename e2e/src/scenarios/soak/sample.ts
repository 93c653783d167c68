import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import type { ClusterFixture } from "../../harness/cluster/cluster-fixture.ts";
import { countKernelObjects, type KernelObjects } from "../../harness/cluster/kernel-objects.ts";
import type { NodeProcess } from "../../harness/cluster/node-process.ts";

/** Resource usage of one Typha or agent process while the cluster is idle. */
export interface SoakRow extends Partial<KernelObjects> {
  readonly process: string;
  readonly residentMB: number;
  readonly descriptors: number;
  readonly threads: number;
  /** Number of open client streams (Typha only). */
  readonly streams?: number;
  /** Send backlog, measured in stream sequence numbers and summed over all clients (Typha only). */
  readonly queued?: number;
}

interface ClientsResponse {
  readonly clients: readonly { readonly serverSequence: number; readonly sentSequence: number }[];
}

/**
 * Finds a child process's /proc directory. `/proc/<pid>` would be wrong, because /proc shows the PIDs of the outer PID
 * namespace.
 */
function procDirectoryOf(pid: number): string {
  const isChild = new RegExp(`^PPid:\\s+${readlinkSync("/proc/self")}$[^]*^NSpid:.*\\s${pid}$`, "m");
  for (const entry of readdirSync("/proc"))
    try {
      if (isChild.test(readFileSync(`/proc/${entry}/status`, "utf8"))) return `/proc/${entry}`;
    } catch {
      // This /proc entry is not a process, or the process has exited.
    }
  throw new Error(`Cannot find process ${pid} in /proc`);
}

function sampleProcess({ name, program }: NodeProcess): SoakRow {
  const directory = procDirectoryOf(program.pid);
  const status = readFileSync(`${directory}/status`, "utf8");
  const field = (label: string): number => Number(new RegExp(`^${label}:\\s+(\\d+)`, "m").exec(status)?.[1] ?? 0);
  return {
    process: name,
    residentMB: Math.round(field("VmRSS") / 1024),
    descriptors: readdirSync(`${directory}/fd`).length,
    threads: field("Threads"),
  };
}

/** Samples the resource usage of every Typha and agent process. */
export async function sampleCluster(fixture: ClusterFixture): Promise<SoakRow[]> {
  const typhas = fixture.typhas.map(async (typha): Promise<SoakRow> => {
    const { clients } = (await fixture.queryTypha(typha, "/api/v1/clients")) as ClientsResponse;
    return {
      ...sampleProcess(typha),
      streams: clients.length,
      queued: clients.reduce((sum, { serverSequence, sentSequence }) => sum + serverSequence - sentSequence, 0),
    };
  });
  const agents = fixture.agents.map(
    (agent): SoakRow => ({ ...sampleProcess(agent), ...countKernelObjects(agent.node.network) }),
  );
  return [...(await Promise.all(typhas)), ...agents];
}

const COLUMNS = [
  "process",
  "residentMB",
  "descriptors",
  "threads",
  "streams",
  "queued",
  "chains",
  "rules",
  "sets",
  "elements",
  "routes",
  "neighbors",
] as const;

/** Formats samples as an aligned text table, with each sample's label in the first column. */
export function formatSamples(samples: readonly (readonly [label: string, rows: readonly SoakRow[]])[]): string {
  const lines = [
    ["minute", ...COLUMNS],
    ...samples.flatMap(([label, rows]) =>
      rows.map((row) => [label, ...COLUMNS.map((column) => String(row[column] ?? "-"))]),
    ),
  ];
  const widths = lines[0]?.map((_, i) => Math.max(...lines.map((line) => line[i]?.length ?? 0))) ?? [];
  return lines
    .map((line) =>
      line
        .map((text, i) => text.padEnd(widths[i] ?? 0))
        .join("  ")
        .trimEnd(),
    )
    .join("\n");
}
