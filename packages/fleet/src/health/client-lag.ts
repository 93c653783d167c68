import type { ClientView } from "@bulrush/proto/admin";

/**
 * Returns the age in milliseconds of the oldest change that a client has not applied. A paused agent's socket still
 * accepts data, so the age of the oldest unsent change counts only for a client that acknowledges nothing.
 */
export function clientLagMs(client: Pick<ClientView, "appliedSequence" | "lagMs" | "unappliedMs">): number {
  return client.appliedSequence === null ? client.lagMs : (client.unappliedMs ?? 0);
}
