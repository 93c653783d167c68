import { sleep } from "@bulrush/base";
import { detectApiGroup, type GroupChoice, unusedGroup } from "@bulrush/datastore/api-group";
import type { Context } from "../context.ts";

const POLL_MS = 10_000;

export interface GroupContext extends Pick<Context, "datastore" | "clock" | "logger" | "signal"> {
  readonly auth: Pick<Context["auth"], "connect">;
}

/**
 * Polls Calico's API groups until the manager stops, so that no review waits for the API server. Returns a getter for
 * the API version whose objects are known not to be enforced.
 */
export function followUnusedGroup({ datastore, auth, clock, logger, signal }: GroupContext): () => string | undefined {
  let choice: GroupChoice = { group: undefined };
  async function poll(configured: GroupChoice["group"]): Promise<void> {
    while (!signal.aborted) {
      try {
        choice = await detectApiGroup(await auth.connect(), { configured, previous: choice.group, signal });
      } catch (error) {
        logger.debug("Failed to check Calico's API groups", { error });
      }
      await sleep(clock, POLL_MS, signal).catch(() => {});
    }
  }
  if (datastore.type === "kubernetes") void poll(datastore.apiGroup);
  return () => unusedGroup(choice);
}
