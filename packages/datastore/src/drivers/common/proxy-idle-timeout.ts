/**
 * The shortest idle timeout of a load balancer in front of the datastore that the drivers allow for. A watch ends
 * cleanly or carries traffic before this time, because a broken connection makes the syncer list the kind again.
 */
export const PROXY_IDLE_TIMEOUT_MS = 30_000;
