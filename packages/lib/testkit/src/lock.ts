import { once } from "node:events";
import { createServer } from "node:net";

/**
 * Tries to acquire a lock shared by all processes in the network namespace. The lock is an abstract Unix socket
 * (unix(7)), so the kernel releases it when the process exits.
 *
 * @returns A function that releases the lock, or undefined if the lock is already held.
 */
export async function tryLock(name: string): Promise<(() => void) | undefined> {
  const server = createServer((socket) => socket.destroy());
  server.listen(`\0bulrush-${name}`);
  try {
    await once(server, "listening");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") return undefined;
    throw error;
  }
  server.unref();
  return () => {
    server.close();
  };
}
