import { type BirdState, isEstablished, isSameProcess } from "./bird/replies.ts";

/** How long after BIRD's start a session that is down delays readiness. */
const SESSION_WAIT_MS = 30_000;
/** BIRD starts to advertise when recovery ends, and does not show when it has finished. */
const ADVERTISE_MS = 1000;

/**
 * Decides when a rolling update may go on to the next node. Two peers that restart together lose each other's routes.
 * Once BIRD has converged, only its own restart counts: a peer's failure must not make the whole mesh unready.
 */
export class Readiness {
  #run: { readonly first: BirdState; readonly sinceMs: number; convergedAtMs?: number } | undefined;

  /** Returns what the node is waiting for, or undefined if it is ready. `state` is undefined if BIRD does not answer. */
  waitingFor(state: BirdState | undefined, nowMs: number): string | undefined {
    if (state === undefined) return "BIRD to answer";
    if (this.#run === undefined || !isSameProcess(state, this.#run.first)) this.#run = { first: state, sinceMs: nowMs };
    const run = this.#run;
    if (state.isRecovering) return "graceful restart recovery";
    const down = state.sessions.find((session) => !isEstablished(session));
    if (down !== undefined && run.convergedAtMs === undefined && nowMs - run.sinceMs < SESSION_WAIT_MS)
      return `the session with ${down.address}`;
    run.convergedAtMs ??= nowMs;
    return nowMs - run.convergedAtMs < ADVERTISE_MS ? "BIRD to advertise its routes" : undefined;
  }
}
