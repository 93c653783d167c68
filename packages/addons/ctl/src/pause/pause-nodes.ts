/** Makes each node follow the setting: through Typha if the node is connected, and otherwise through its pod. */
import pMap from "p-map";
import { type Clock, messageOf, sleep } from "@bulrush/base";
import { isEnforcingAgent, isPausedAgent } from "@bulrush/fleet";
import type { FleetState } from "@bulrush/proto/admin";

const POLL_MS = 500;
/** Typha reuses the fleet's state for this long, so an earlier answer may predate the write. */
const STATE_TTL_MS = 2000;
/** The connected nodes are awaited until none has followed for this long. */
const STALL_MS = 6000;
/** Commands that run in agents' pods at one time. */
const CONCURRENCY = 20;

export interface NodeAccess {
  readonly clock: Clock;
  /** Returns undefined if no Typha responds. */
  readonly readFleet: () => Promise<FleetState | undefined>;
  /** Moves the node's own switch, and rejects with the reason if its kernel does not follow. */
  readonly switchNode: (node: string) => Promise<void>;
  /** Receives the nodes that have yet to follow. */
  readonly onPending: (nodes: ReadonlySet<string>) => void;
}

/** Returns the reason for each of `nodes` that was not seen to follow. */
export async function followNodes(
  nodes: readonly string[],
  isPaused: boolean,
  access: NodeAccess,
): Promise<Map<string, string>> {
  const { clock, onPending, readFleet, switchNode } = access;
  const pending = new Set(nodes);
  onPending(pending);
  await sleep(clock, STATE_TTL_MS);
  for (let progressAtMs = clock.monotonicMs(); clock.monotonicMs() - progressAtMs < STALL_MS; ) {
    const reports = pauseReports(await readFleet());
    for (const node of pending) {
      if (reports.get(node)?.every((report) => report === isPaused) !== true) continue;
      pending.delete(node);
      progressAtMs = clock.monotonicMs();
    }
    if (!pending.values().some((node) => reports.has(node))) break;
    await sleep(clock, POLL_MS);
  }

  const failures = new Map<string, string>();
  const switchPending = async (node: string): Promise<void> => {
    await switchNode(node).catch((error: unknown) => failures.set(node, messageOf(error)));
    pending.delete(node);
  };
  await pMap([...pending], switchPending, { concurrency: CONCURRENCY });
  return failures;
}

/** Returns for each connection of each node whether its agent is paused, or undefined if it has not said so yet. */
export function pauseReports(fleet: FleetState | undefined): Map<string, (boolean | undefined)[]> {
  const agents = (fleet?.replicas ?? []).flatMap(({ value }) => value?.clients.filter(isEnforcingAgent) ?? []);
  const reports = new Map<string, (boolean | undefined)[]>();
  for (const [node, connections] of Map.groupBy(agents, ({ hostname }) => hostname))
    reports.set(
      node,
      connections.map((agent) => (agent.appliedSequence === null ? undefined : isPausedAgent(agent))),
    );
  return reports;
}
