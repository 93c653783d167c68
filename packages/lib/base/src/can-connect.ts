import { once } from "node:events";
import { connect, type NetConnectOpts } from "node:net";

/** Returns whether a server accepts a connection at a TCP address or socket path, and disconnects. Never rejects. */
export async function canConnect(options: NetConnectOpts): Promise<boolean> {
  const socket = connect(options);
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
