import { sleep, systemClock } from "@bulrush/base";
import type { KubernetesDatastoreConfig } from "@bulrush/datastore";
import { KubeError } from "@bulrush/kube";
import { TypedKubeClient } from "@bulrush/kube/typed-client";
import type { CommandIo } from "../cli/io.ts";
import { openKube, request } from "../cluster/connection.ts";
import { CtlError } from "../errors.ts";

const POLL_INTERVAL_MS = 1000;

/** Identifies the writes of the hooks in `managedFields`. */
export const HOOK_FIELD_MANAGER = "bulrush";

/** Creates an API client. Its idle connections do not keep the process alive. @throws CtlError for invalid settings. */
export async function connect(settings: KubernetesDatastoreConfig): Promise<TypedKubeClient> {
  return new TypedKubeClient(await openKube(settings));
}

/** Like {@link request}, but resolves with undefined if the object does not exist. */
export function requestIfFound<T>(operation: string, response: Promise<T>): Promise<T | undefined> {
  const ignoreNotFound = (error: unknown): undefined => {
    if (error instanceof KubeError && error.code === "KUBE_NOT_FOUND") return undefined;
    throw error;
  };
  return request(operation, response.catch(ignoreNotFound));
}

/** The result of one poll of a long-running operation. */
export interface Progress {
  readonly summary: string;
  /** Descriptions of what the command is still waiting for. Empty once the operation has succeeded. */
  readonly pending: readonly string[];
  /** True if further waiting cannot succeed, so that polling stops before the timeout. */
  readonly final?: boolean;
}

/**
 * Polls `observe` until nothing is pending or the timeout expires, printing each new summary. Retries failed requests.
 *
 * @returns The conditions that are still pending; empty on success.
 */
export async function waitFor(
  io: Pick<CommandIo, "out">,
  timeoutMs: number,
  observe: () => Promise<Progress>,
): Promise<readonly string[]> {
  const clock = systemClock({ keepAlive: true });
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  let printed = "";
  for (;;) {
    const { summary, pending, final } = await observe().catch((error: unknown): Progress => {
      if (!(error instanceof CtlError)) throw error;
      return { summary: error.message, pending: [error.message] };
    });
    if (summary !== printed) {
      await io.out.write(`${summary}\n`);
      await io.out.flush();
      printed = summary;
    }
    if (pending.length === 0 || final === true || clock.monotonicMs() >= deadlineMs) return pending;
    await sleep(clock, POLL_INTERVAL_MS);
  }
}
