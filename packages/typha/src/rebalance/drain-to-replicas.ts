/**
 * A gradual drain protects the other replicas, and takes up to five minutes. With one usable node there are none, and
 * the replacement cannot start until this process has released the host port. This module ends such a drain early.
 */
import { type Clock, sleep } from "@bulrush/base";
import type { Logger } from "@bulrush/runtime";
import type { TyphaService } from "./typha-service.ts";

/** Long enough for the Service to list a replacement that is starting on another node. */
const CHECK_INTERVAL_MS = 10_000;

interface DrainOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly service: TyphaService;
}

/** Resolves when `drained` does, or as soon as the Service lists only terminating replicas. */
export async function drainToReplicas(drained: Promise<void>, { clock, logger, service }: DrainOptions): Promise<void> {
  const finished = new AbortController();
  void drained.then(() => finished.abort());
  const { signal } = finished;
  while (!signal.aborted) {
    try {
      await sleep(clock, CHECK_INTERVAL_MS, signal);
      const replicas = await service.list(signal);
      // The Service should list at least this replica, so an empty list proves nothing.
      if (replicas.length === 0 || replicas.some(({ state }) => state !== "terminating")) continue;
      logger.info("Disconnecting the remaining clients, because no other replica can take them");
      return;
    } catch (error) {
      if (!signal.aborted) logger.debug("Failed to list Typha replicas; continuing to drain", { error });
    }
  }
}
