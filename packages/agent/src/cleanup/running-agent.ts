import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { get, type IncomingMessage } from "node:http";
import { createServer } from "node:net";
import { type Clock, sleep } from "@bulrush/base";
import type { Logger } from "@bulrush/runtime";

const SOCKET_PREFIX = "bulrush-agent.running.";
/** Time for Felix's health port to respond, after which Felix counts as absent. */
const PROBE_TIMEOUT_MS = 5000;
/** Time to wait for Calico's Felix to stop. If it is still running then, the agent does not start. */
const FELIX_EXIT_TIMEOUT_MS = 30_000;
/** Interval between checks for another policy agent. */
export const POLL_MS = 250;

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
  if (isAgentRunning()) return "bulrush-agent";
  return (await probeFelix(healthPort)) === "absent" ? undefined : `Felix (health port ${healthPort})`;
}

export function isAgentRunning(): boolean {
  return readFileSync("/proc/net/unix", "latin1").includes(` @${SOCKET_PREFIX}`);
}

/** Returns the state of the Felix that serves health checks on a port. A Bulrush agent answers in the same way. */
export async function probeFelix(healthPort: number): Promise<"ready" | "unready" | "absent"> {
  try {
    // Every agent runs this probe at startup, and fetch() would load a second HTTP client into it.
    const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS);
    const request = get({ host: "localhost", port: healthPort, path: "/readiness", agent: false, signal });
    const [response] = (await once(
      request.on("error", () => {}),
      "response",
    )) as [IncomingMessage];
    const [body] = await response.take(1).toArray();
    if (!/felix|CalculationGraph/i.test(String(body))) return "absent";
    return response.statusCode === 200 ? "ready" : "unready";
  } catch {
    return "absent";
  }
}

/**
 * Waits until no Felix runs in this network namespace, because the two would overwrite each other's rules. Kubernetes
 * can start the agent a few seconds before a deleted calico-node pod has exited. Returns false after 30 seconds.
 */
export async function waitForFelixToStop(healthPort: number, clock: Clock, logger: Logger): Promise<boolean> {
  const deadlineMs = clock.monotonicMs() + FELIX_EXIT_TIMEOUT_MS;
  for (let attempt = 0; !isAgentRunning() && (await probeFelix(healthPort)) !== "absent"; attempt++) {
    if (attempt === 0) logger.info("Waiting for Calico's Felix to stop", { healthPort });
    if (clock.monotonicMs() >= deadlineMs) {
      logger.error("Cannot start while Calico's Felix is running on this node. Disable Felix, or use shadow mode", {
        healthPort,
      });
      return false;
    }
    await sleep(clock, POLL_MS);
  }
  return true;
}
