/** The outcome of a connection, from the flows of both ends. bulrushctl and the console only put it into words. */
import type { Connection } from "./flows.ts";
import type { RecordedFlow } from "./schemas.ts";

/** A denial without an attempt for this long is idle, as in `FlowDenial`. */
const IDLE_MS = 300_000;

/** `idle` is a denial that is not fixed but has no recent attempt. `staged` is allowed, but a staged policy denies it. */
type ConnectionStatus = "denied" | "idle" | "fixed" | "staged" | "unanswered" | "allowed";

/** Returns the outcome at Unix time `nowMs`. A denial has its present state, even in the answer for an earlier period. */
export function outcomeOf(connection: Connection, nowMs: number): ConnectionStatus {
  const flow = decidingFlow(connection);
  if (isDenied(flow)) {
    // A large answer has the state of only its first denials.
    const state = flow.denial?.state ?? (nowMs - flow.lastMs > IDLE_MS ? "idle" : "ongoing");
    return state === "ongoing" ? "denied" : state;
  }
  if (stagedDenial(connection) !== undefined) return "staged";
  return hasReply(connection) ? "allowed" : "unanswered";
}

/** Returns the flow that gives a connection its outcome: the present denial, a staged one, a fixed one, or the latest. */
export function decidingFlow(connection: Connection): RecordedFlow {
  const { latest, sides, flows } = connection;
  if (isDenied(latest)) return latest;
  const staged = stagedDenial(connection);
  if (staged !== undefined) return staged;
  // A connection that both ends now allow, but that still gets no reply, must not look repaired.
  if (!hasReply(connection) && !sides.some(isDenied)) return latest;
  return flows.find((flow) => isDenied(flow) && isFixed(flow)) ?? latest;
}

/** Returns the end at which the staged policies would still deny a connection, if there is one. */
export function stagedDenial({ sides }: Connection): RecordedFlow | undefined {
  return sides.find((flow) => flow.staged?.verdict === "deny" && !isFixed(flow));
}

/** Returns whether the destination replied, also to traffic that has no date. */
export function hasReply({ answered, flows }: Connection): boolean {
  return answered > 0 || flows.some(({ undated }) => undated?.answered);
}

/** Returns whether a flow's denial, or its staged one, has ended. */
export function isFixed({ denial }: RecordedFlow): boolean {
  return denial?.state === "fixed";
}

function isDenied({ decision }: RecordedFlow): boolean {
  return decision.verdict === "deny";
}
