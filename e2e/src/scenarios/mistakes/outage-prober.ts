/**
 * Connects to TCP targets until each is `blocked` or `open`, as the first argument says. The second argument lists the
 * targets as JSON. Prints one `Outage` per target as JSON.
 */
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

export interface Outage {
  /** The Unix time at which the first connection had the awaited outcome. */
  readonly endedAtMs: number;
}

const INTERVAL_MS = 50;
/** Shorter than TCP's first retransmission, so that a connection tests only the moment at which it starts. */
const CONNECT_TIMEOUT_MS = 900;

async function until(awaited: string, target: { host: string; port: number }): Promise<Outage> {
  let endedAtMs: number | undefined;
  const attempt = (): void => {
    const socket = connect({ ...target, timeout: CONNECT_TIMEOUT_MS });
    const end = (outcome: string): void => {
      if (outcome === awaited) endedAtMs ??= Date.now();
      socket.destroy();
    };
    socket
      .on("connect", () => end("open"))
      .on("timeout", () => end("blocked"))
      .on("error", () => end("error"));
  };
  for (;;) {
    if (endedAtMs !== undefined) return { endedAtMs };
    attempt();
    await sleep(INTERVAL_MS);
  }
}

const [awaited = "", targets = ""] = process.argv.slice(2);
const outages = (JSON.parse(targets) as { host: string; port: number }[]).map((target) => until(awaited, target));
process.stdout.write(`${JSON.stringify(await Promise.all(outages))}\n`);
