import { runPair } from "./processes.ts";

/** Resident memory and idle CPU usage of the server process. */
export interface ResidentFigures {
  /** Resident memory with a full cache and no clients. */
  readonly emptyBytes: number;
  /** Resident memory three seconds after all clients are in sync. */
  readonly clientBytes: number;
  /** Resident memory after publishing the updates. */
  readonly trafficBytes: number;
  /** CPU usage while the only traffic is pings, as a percentage of one core. */
  readonly idlePercent: number;
}

export interface ResidentOptions {
  readonly keys: number;
  readonly clients: number;
  readonly idleSeconds?: number;
  /** Number of single-key updates to publish. */
  readonly ticks?: number;
  readonly perSecond?: number;
}

/** Measures the memory and idle CPU usage of one server with long-lived clients. */
export function measureResident(options: ResidentOptions): Promise<ResidentFigures> {
  const { keys, clients, idleSeconds = 0, ticks = 0, perSecond = 1 } = options;
  const args = [clients, idleSeconds, ticks, perSecond];
  return runPair<ResidentFigures>({ keys, perTick: 1, clients: "resident-clients.ts", args, isLean: true });
}
