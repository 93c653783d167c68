import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import { tryLock } from "./lock.ts";

/** Below the ports that Linux gives to outgoing connections (32768 on), so that one stays free over a restart. */
const FIRST = 20_000;
const LAST = 32_000;

/**
 * Returns unused ports of 127.0.0.1. Each stays reserved until this process exits, so a parallel test cannot pick it
 * while its server is starting or restarting.
 */
export async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) {
    const port = randomInt(FIRST, LAST);
    if ((await tryLock(`port-${port}`)) !== undefined && (await isFree(port))) ports.add(port);
  }
  return [...ports];
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  server.listen(port, "127.0.0.1");
  try {
    await once(server, "listening");
  } catch {
    return false;
  }
  server.close();
  await once(server, "close");
  return true;
}
