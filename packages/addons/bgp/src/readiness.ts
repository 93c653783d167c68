import { type BirdState, isEstablished, isSameProcess } from "./bird/replies.ts";

/** How long after BIRD's start a session that was already down delays readiness, if another session is up. */
const SESSION_WAIT_MS = 30_000;
/** BIRD starts to advertise when recovery ends, and does not show when it has finished. */
const ADVERTISE_MS = 1000;

/**
 * Decides when a rolling update may go on to the next node. Two peers that restart together lose each other's routes.
 * Once BIRD has converged, only its own restart counts: a peer's failure must not make the whole mesh unready.
 */
export class Readiness {
  #run: { readonly first: BirdState; readonly sinceMs: number; convergedAtMs?: number } | undefined;
  /** The names of the sessions that were established when the node was last ready. They must come back. */
  established: ReadonlySet<string>;

  constructor(established: Iterable<string>) {
    this.established = new Set(established);
  }

  /** Returns what the node is waiting for, or undefined if it is ready. `state` is undefined if BIRD does not answer. */
  waitingFor(state: BirdState | undefined, nowMs: number): string | undefined {
    if (state === undefined) return "BIRD to answer";
    if (this.#run === undefined || !isSameProcess(state, this.#run.first)) this.#run = { first: state, sinceMs: nowMs };
    const run = this.#run;
    // Recovery also reveals a restart that came too soon to change the boot time.
    if (run.convergedAtMs === undefined || state.isRecovering) {
      const down = state.sessions.filter((session) => !isEstablished(session));
      const lost = down.find(({ name }) => this.established.has(name));
      if (lost) return `the session with ${lost.address}, which was established before the restart`;
      if (state.isRecovering) return "graceful restart recovery";
      const isIsolated = down.length === state.sessions.length;
      if (down[0] && (isIsolated || nowMs - run.sinceMs < SESSION_WAIT_MS))
        return `the session with ${down[0].address}`;
      run.convergedAtMs = nowMs;
    }
    this.established = new Set(state.sessions.filter(isEstablished).map(({ name }) => name));
    return nowMs - run.convergedAtMs < ADVERTISE_MS ? "BIRD to advertise its routes" : undefined;
  }
}
