import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import { tryLock } from "./lock.ts";

/** Test ports are below Linux's ephemeral range (32768 and up), so outgoing connections cannot take them. */
const MIN_PORT = 20_000;
const MAX_PORT = 32_000;

/**
 * Returns unused ports of 127.0.0.1. Each stays reserved until this process exits, so a parallel test cannot pick it
 * while its server is starting or restarting.
 */
export async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) {
    const port = randomInt(MIN_PORT, MAX_PORT);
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
