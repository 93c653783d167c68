import { type Clock, sleep } from "@bulrush/base";
import type { NodeIdentity } from "@bulrush/server-runtime";

const RETRY_MS = 500;
/** Half of the default handshake timeout, so that the last review and the hello still fit in it. */
const MAX_WAIT_MS = 5000;

/**
 * Identifies a client, and tries again while its token cannot be checked. The clients of a failed replica arrive at
 * once, and rejecting those beyond the concurrent reviews would cost each another TLS handshake. Never rejects.
 */
export async function awaitIdentity(
  identify: () => Promise<NodeIdentity>,
  socket: { readonly destroyed: boolean },
  clock: Clock,
): Promise<NodeIdentity> {
  const deadlineMs = clock.monotonicMs() + MAX_WAIT_MS;
  let identity = await identify();
  while (identity.isTransient === true && clock.monotonicMs() < deadlineMs) {
    await sleep(clock, RETRY_MS);
    if (socket.destroyed) break;
    identity = await identify();
  }
  return identity;
}
