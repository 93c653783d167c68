import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import type { Logger } from "@bulrush/service";

const SOCKET_PREFIX = "bulrush-agent.running.";
const PROBE_TIMEOUT_MS = 5000;

/**
 * Marks this network namespace as having an agent until the process exits. The marker is an abstract Unix socket: it is
 * visible to every host-network container, needs no mount or setting, and cannot outlive a killed process.
 */
export function markAgentRunning(logger: Logger): void {
  createServer((socket) => socket.destroy())
    .on("error", (error) => logger.warn("Failed to create the socket by which cleanup detects this agent", { error }))
    .listen(`\0${SOCKET_PREFIX}${randomUUID()}`)
    .unref();
}

/**
 * Returns the name of the policy agent running in this network namespace, or undefined. Calico's Felix counts because
 * it uses the same table and device names; it is recognized by its health endpoint.
 */
export async function findRunningAgent(healthPort: number): Promise<string | undefined> {
  if (readFileSync("/proc/net/unix", "latin1").includes(` @${SOCKET_PREFIX}`)) return "bulrush-agent";
  const health = await fetch(`http://localhost:${healthPort}/readiness`, {
    signal: AbortSignal.timeout(PROBE_TIMEOUT_MS),
  })
    .then((response) => response.text())
    .catch(() => "");
  return /felix|CalculationGraph/i.test(health) ? `Felix (health port ${healthPort})` : undefined;
}
