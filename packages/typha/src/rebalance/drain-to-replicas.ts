/**
 * A gradual drain protects the other replicas, and takes up to five minutes. With one usable node or host there are
 * none, and the replacement cannot start until this process has released the port. This module ends such a drain early.
 */
import { type Clock, sleep } from "@bulrush/base";
import type { BalanceView } from "@bulrush/proto/admin";
import type { Logger } from "@bulrush/runtime";

/** Long enough for the Service to list a replacement that is starting on another node. */
const CHECK_INTERVAL_MS = 10_000;

interface DrainOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns true only if it is known that no other replica can take clients. If it rejects, the drain continues. */
  readonly isAlone: (signal: AbortSignal) => Promise<boolean>;
}

/** Returns whether every peer has reported that it accepts no clients. A peer that does not respond may only be slow. */
export function allPeersRefuse({ peers, problem }: Pick<BalanceView, "peers" | "problem">): boolean {
  const isListKnown = problem === null;
  return isListKnown && peers.every(({ streams, acceptsClients }) => streams !== null && !acceptsClients);
}

/** Resolves when `drained` does, or as soon as this replica is alone. */
export async function drainToReplicas(drained: Promise<void>, { clock, logger, isAlone }: DrainOptions): Promise<void> {
  const finished = new AbortController();
  void drained.then(() => finished.abort());
  const { signal } = finished;
  while (!signal.aborted) {
    try {
      await sleep(clock, CHECK_INTERVAL_MS, signal);
      if (!(await isAlone(signal))) continue;
      logger.info("Disconnecting the remaining clients, because no other replica can take them");
      return;
    } catch (error) {
      if (!signal.aborted) logger.debug("Failed to list Typha replicas; continuing to drain", { error });
    }
  }
}
