/** Directory for manifests, logs and agent state, in the test's private /run. */
export const WORK_DIR = "/run/bulrush";

/** The ports of a lab's first Typha, which are Typha's defaults. */
export const SYNC_PORT = 5473;
export const ADMIN_PORT = 9097;
export const ADMIN_URL: string = `http://127.0.0.1:${ADMIN_PORT}`;

/** Distance between the ports of two replicas. The ports in between belong to the manager and the other listeners. */
const REPLICA_PORT_STEP = 100;

/** Returns the port that a Typha replica uses where the first replica uses `port`. */
export function replicaPort(port: number, replica: number): number {
  return port + replica * REPLICA_PORT_STEP;
}
