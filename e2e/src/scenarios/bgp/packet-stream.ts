/**
 * Sends UDP datagrams to echo servers, and counts the replies. Arguments: the interval in milliseconds, the least number
 * of datagrams per server, and `Target[]` as JSON. It prints a line when it has started, sends until its standard input
 * closes, and then prints one `Outcomes` per server as JSON: `answered`, or `lost at HH:MM:SS` in UTC.
 */
import { createSocket } from "node:dgram";
import { setTimeout as sleep } from "node:timers/promises";
import type { Outcomes, Target } from "../../harness/real-cluster/prober.ts";

const REPLY_TIMEOUT_MS = 10_000;
const [intervalMs, minimum, targets = ""] = process.argv.slice(2);

async function stream({ host, port, localAddress }: Target): Promise<Outcomes> {
  const socket = createSocket({ type: host.includes(":") ? "udp6" : "udp4", recvBufferSize: 2 ** 22 });
  const unanswered = new Map<string, string>();
  socket.on("message", (reply) => unanswered.delete(String(reply))).bind(0, localAddress);
  let sent = 0;
  while (!process.stdin.readableEnded || sent < Number(minimum)) {
    const payload = String(sent++);
    unanswered.set(payload, `lost at ${new Date().toISOString().slice(11, 19)}`);
    socket.send(payload, port, host);
    await sleep(Number(intervalMs));
  }
  for (let waitedMs = 0; unanswered.size > 0 && waitedMs < REPLY_TIMEOUT_MS; waitedMs += 100) await sleep(100);
  socket.close();
  const outcomes: Outcomes = { answered: sent - unanswered.size };
  for (const outcome of unanswered.values()) outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
  return outcomes;
}

process.stdin.resume();
const results = Promise.all((JSON.parse(targets) as Target[]).map(stream));
process.stdout.write("started\n");
process.stdout.write(`${JSON.stringify(await results)}\n`);
