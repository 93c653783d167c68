import type { FleetProblem } from "@bulrush/proto/admin";

/** Creates a problem that makes the fleet unhealthy. */
export function error(kind: string, subject: string, message: string, remedy: string): FleetProblem {
  return { severity: "error", kind, subject, message, remedy };
}

/** Creates a problem that leaves the fleet healthy. */
export function warning(kind: string, subject: string, message: string, remedy: string): FleetProblem {
  return { severity: "warning", kind, subject, message, remedy };
}
