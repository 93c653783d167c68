/** Shell commands for the programs of e2e/tools/first-packet, each of which uses its own resolver library. */
import type { Result } from "../no-harm/pods.ts";

export const CLIENTS = ["glibc", "musl", "go"] as const;
export type Client = (typeof CLIENTS)[number];

/** A lookup, unless `host` is an address, and one connection to the first address. */
export interface Attempt {
  readonly host: string;
  /** Defaults to 443. */
  readonly port?: number;
  /** A resolver that `nslookup` asks for `name` beforehand. It must answer with the address `host`. */
  readonly after?: { readonly name: string; readonly resolver: string };
}

/** Attempts by their labels, which have no quotes. */
export type Attempts = Readonly<Record<string, Attempt>>;

const CONNECT_TIMEOUT_MS = 10_000;
const DROP_TIMEOUT_MS = 500;
const BATCH_SIZE = 20;

function command(client: Client, label: string, { host, port = 443, after }: Attempt, timeoutMs: number): string {
  const lookup = after ? `nslookup -type=a ${after.name} ${after.resolver} | grep -F 'Address: ${host}' >&2 && ` : "";
  return client === "go"
    ? `${lookup}go lookup '${label}' ${host} ${port} ${timeoutMs}`
    : `${lookup}${client} '${label}' lookup ${host} ${port} 0 ${timeoutMs}`;
}

/** Returns a script for attempts that should connect. They run in order, until five have failed. */
export function connectScript(client: Client, attempts: Attempts): string {
  return Object.entries(attempts)
    .map(
      ([label, attempt]) =>
        `${command(client, label, attempt, CONNECT_TIMEOUT_MS)} || [ $((failed += 1)) -lt 5 ] || exit 0`,
    )
    .join("\n");
}

/** Returns a script for attempts that should be dropped. They run in concurrent batches, because each one waits. */
export function dropScript(client: Client, attempts: Attempts): string {
  const lines = Object.entries(attempts).map(
    ([label, attempt], i) =>
      `${command(client, label, attempt, DROP_TIMEOUT_MS)} &${(i + 1) % BATCH_SIZE === 0 ? " wait" : ""}`,
  );
  return [...lines, "wait"].join("\n");
}

/** Returns the outcome of each attempt from a script's output: `connected` at the first SYN, `dropped`, or a failure. */
export function outcomesOf(attempts: Attempts, output: string): Map<string, string> {
  const outcomes = new Map(Object.keys(attempts).map((label) => [label, "no result"]));
  for (const line of output.split("\n").filter((text) => text !== "")) {
    const { label, error, retransmissions } = JSON.parse(line) as Result;
    if (error === "") outcomes.set(label, retransmissions === 0 ? "connected" : "retransmitted its SYN");
    else outcomes.set(label, error === "timeout" ? "dropped" : error);
  }
  return outcomes;
}
