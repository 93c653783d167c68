/** The writes, faults and observations of one run. All times are milliseconds on one monotonic clock. */
export interface History {
  /** In order of time. The first write of each object precedes all packets. */
  readonly writes: Write[];
  /** In the order of sending. */
  readonly packets: Packet[];
  readonly checkpoints: Checkpoint[];
  readonly exceptions: Exception[];
  /** The steps of the faults, for the reader of a failure. */
  readonly notes: { readonly atMs: number; readonly text: string }[];
}

/** A new version of an object, recorded before the datastore has it. A restore counts as a write. */
interface Write {
  readonly atMs: number;
  readonly object: string;
  /** The object's contents. Several versions can have the same state. */
  readonly state: string;
}

/** Traffic whose verdict depends on one object, as one node enforces it. */
export interface Flow {
  readonly name: string;
  readonly node: string;
  readonly object: string;
  /** The states of the object that allow the flow. */
  readonly allowedIn: readonly string[];
  /** `new` opens a UDP flow with each packet. The other kinds keep one connection, which conntrack lets through. */
  readonly kind: "new" | "udp" | "tcp";
}

export interface Packet {
  readonly atMs: number;
  readonly flow: Flow;
  /** Becomes true when the packet arrives. */
  passed: boolean;
}

/** The end of a wait for `nodes` to enforce the latest version of every object. */
interface Checkpoint {
  readonly atMs: number;
  readonly nodes: readonly string[];
}

/** A time in which the documentation promises less. */
export interface Exception {
  readonly nodes: readonly string[];
  /**
   * - `rollback`: a node may return to any version that it has enforced since `fromMs`.
   * - `drops`: allowed packets may be dropped.
   * - `anything`: denied packets may also pass.
   */
  readonly allows: "rollback" | "drops" | "anything";
  readonly fromMs: number;
  /** Infinite until the exception ends. */
  untilMs: number;
}

export interface Violation {
  readonly property: "rollback" | "leak" | "drop" | "address reuse" | "convergence";
  readonly atMs: number;
  readonly text: string;
}

/**
 * Returns the first violation for each node and object, in order of time. The properties are:
 *
 * - `rollback`: no node enforces an older version of an object than it has enforced.
 * - `leak` and `drop`: a flow that is denied before and after a change never passes, and an allowed one never drops.
 * - `address reuse`: at a checkpoint, no denied connection of the previous owner of an address is left.
 * - `convergence`: at a checkpoint, every node enforces the latest versions.
 */
export function validate(history: History): Violation[] {
  // A connection outlives the version that allowed it until the node has cleaned up, so it has a timeline of its own.
  const timelines = Map.groupBy(history.packets, ({ flow }) => `${flow.node} ${flow.object} ${flow.kind}`);
  return [...timelines.values()].flatMap((packets) => firstViolation(history, packets) ?? []).sort(byTime);
}

/** Explains each packet of one timeline by the oldest version that the node may still enforce. */
function firstViolation(history: History, packets: readonly Packet[]): Violation | undefined {
  const { node, object } = (packets[0] as Packet).flow;
  const versions = history.writes.filter((write) => write.object === object);
  const checkpoints = history.checkpoints.filter(({ nodes }) => nodes.includes(node));
  const exceptions = history.exceptions.filter(({ nodes }) => nodes.includes(node));
  const isExcepted = (allows: Exception["allows"], atMs: number): boolean =>
    exceptions.some((each) => each.allows === allows && each.fromMs <= atMs && atMs < each.untilMs);
  const explains = (version: number, { flow, passed }: Packet): boolean =>
    flow.allowedIn.includes(versions[version]?.state ?? "") === passed;
  const describe = (version: number): string => `version ${version} (${versions[version]?.state}) of ${object}`;
  const verdict = ({ flow, passed }: Packet): string => `${node}: '${flow.name}' ${passed ? "passed" : "was dropped"}`;

  /** Invariant: the node has enforced this version, or a later one. */
  let enforced = 0;
  const lastPackets = new Map<Flow, Packet>();
  for (const event of [...packets, ...checkpoints].sort(byTime)) {
    const { atMs } = event;
    const latest = versions.findLastIndex((write) => write.atMs <= atMs);
    let version = enforced;
    if ("nodes" in event) {
      const wrong = [...lastPackets.values()].find((packet) => !explains(latest, packet));
      if (wrong !== undefined) {
        const isSurvivor = wrong.passed && wrong.flow.kind !== "new" && wrong.flow.allowedIn.length > 0;
        const text = `${verdict(wrong)} at the end of the wait for ${describe(latest)}`;
        return { property: isSurvivor ? "address reuse" : "convergence", atMs, text };
      }
      version = latest;
    } else {
      lastPackets.set(event.flow, event);
      if (isExcepted("anything", atMs) || (!event.passed && isExcepted("drops", atMs))) continue;
      while (version <= latest && !explains(version, event)) version++;
      if (version > latest) {
        const older = versions.findLastIndex((_, index) => index < enforced && explains(index, event));
        const text = `${verdict(event)} after the node had enforced ${describe(enforced)}`;
        if (older === -1) return { property: event.passed ? "leak" : "drop", atMs, text };
        return { property: "rollback", atMs, text: `${text}, as in ${describe(older)}` };
      }
    }
    if (!isExcepted("rollback", atMs)) enforced = version;
  }
  return undefined;
}

function byTime(a: { readonly atMs: number }, b: { readonly atMs: number }): number {
  return a.atMs - b.atMs;
}

/** Returns one line for each write, note, checkpoint, change of a verdict and violation in a period. */
export function formatHistory(history: History, fromMs: number, untilMs: number): string {
  const verdicts = new Map<Flow, boolean>();
  const changes = history.packets.filter(({ flow, passed }) => {
    const previous = verdicts.get(flow) ?? passed;
    verdicts.set(flow, passed);
    return previous !== passed;
  });
  return [
    ...history.notes,
    ...history.writes.map(({ atMs, object, state }) => ({ atMs, text: `write ${object}: ${state}` })),
    ...history.checkpoints.map(({ atMs, nodes }) => ({ atMs, text: `checkpoint for ${nodes.join(", ")}` })),
    ...changes.map(({ atMs, flow, passed }) => ({
      atMs,
      text: `    ${flow.node}: '${flow.name}' ${passed ? "passes" : "is dropped"}`,
    })),
    ...validate(history).map(({ atMs, property, text }) => ({ atMs, text: `VIOLATION (${property}) ${text}` })),
  ]
    .filter(({ atMs }) => fromMs <= atMs && atMs <= untilMs)
    .sort(byTime)
    .map(({ atMs, text }) => `${(atMs / 1000).toFixed(3).padStart(9)} ${text}`)
    .join("\n");
}
