/** The ID of the IP set of a Service's backends starts with one of these prefixes and a colon. */
export const SERVICE_SET_PREFIX = { withPorts: "svc", withoutPorts: "svcnoport" } as const;

/** Returns whether an IP set has the backends of a Service. */
export function isServiceSet(id: string): boolean {
  return id.startsWith(`${SERVICE_SET_PREFIX.withPorts}:`) || id.startsWith(`${SERVICE_SET_PREFIX.withoutPorts}:`);
}
