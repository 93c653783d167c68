import { docsLink } from "@bulrush/base/docs";
import type { FleetProblem } from "@bulrush/proto/admin";
import { error } from "./fleet-problem.ts";

/** Why a server could not ask the API server about the observer's token. */
export interface ReviewFailure {
  readonly cause: string;
  /** True if the API server responded, and refused the server's own credentials or permissions. */
  readonly isRefused: boolean;
}

/**
 * Returns the problem of the replica `name`, or of Typha as a whole.
 *
 * @problem APIServerUnreachable Typha cannot reach the Kubernetes API server, so it gets no changes and cannot verify
 * tokens. Remedy: Check the API server, and the firewalls and policies between it and Typha's nodes.
 * @problem APIServerRefusesTypha The API server refuses Typha's token or access reviews, so the fleet's state is
 * unknown. Remedy: Restore Typha's ServiceAccount and its roles with `helm upgrade`.
 */
export function reviewProblem({ cause, isRefused }: ReviewFailure, name?: string): FleetProblem {
  const subject = name ?? "Typha";
  const typha = name === undefined ? "Typha" : `Typha ${name}`;
  if (isRefused) {
    const message = `The Kubernetes API server refuses the requests of ${typha}, so its state is unknown: ${cause}`;
    const remedy = "Restore ServiceAccount bulrush-typha and its roles, for example with helm upgrade";
    return error("APIServerRefusesTypha", subject, message, remedy);
  }
  const message = `${typha} cannot reach the Kubernetes API server: ${cause}`;
  const remedy = `Check the API server, and the firewalls and policies between it and Typha's nodes. Do not restart Typha: see ${docsLink("how-to/scale-typha.md#outages")}`;
  return error("APIServerUnreachable", subject, message, remedy);
}
