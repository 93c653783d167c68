import { connect, type Socket } from "node:net";
import { once } from "node:events";

/** Calls `onLine` with each newline-delimited JSON message received on the benchmark's control socket. */
export function onLines(socket: Socket, onLine: (message: unknown) => void): void {
  let rest = "";
  socket.setEncoding("utf8");
  socket.on("data", (chunk: string) => {
    const lines = (rest + chunk).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) onLine(JSON.parse(line));
  });
}

/** A command from the benchmark driver to the server. The server responds to all commands except `tick` and `floor`. */
export type Command =
  /** Tells the benchmark server to publish update batch number `t`. */
  | { readonly do: "tick"; readonly t: number }
  /** Writes one shared buffer to every raw TLS socket, to measure the minimum cost of a fan-out (the floor). */
  | { readonly do: "floor" }
  /** Generates `count` update batches starting at number `from`, then collects garbage. */
  | { readonly do: "prepare"; readonly from: number; readonly count: number }
  /** Updates every 25th key, which invalidates all cached snapshot chunks. */
  | { readonly do: "touch"; readonly t: number }
  /** Requests the server's resource usage. */
  | { readonly do: "cpu" }
  /** Makes the server measure event loop delay until it sends its next response. The measurement itself uses CPU. */
  | { readonly do: "watch" }
  /** Publishes `count` prepared update batches at a rate of `perSecond`, and responds after the last batch. */
  | { readonly do: "pace"; readonly from: number; readonly count: number; readonly perSecond: number };

export interface ServerStats {
  /** CPU microseconds that the server has used since its previous response to the benchmark driver. */
  readonly cpuUs: number;
  /** Size of the newest delta frame. */
  readonly frameBytes: number;
  /** Current resident set size of the server process. */
  readonly residentBytes: number;
  /** Duration of the longest event loop iteration since the `watch` command. */
  readonly longestIterationMs: number;
  readonly longestIterationCpuMs: number;
  /**
   * The time at which the server published each update batch during a `pace` command, on the system-wide monotonic
   * clock.
   */
  readonly publishedAtMs: readonly number[];
}

/** The benchmark driver's connection to the server's control socket. */
export interface Control {
  send(command: Command): void;
  request(command: Command): Promise<ServerStats>;
}

export async function dialControl(path: string): Promise<Control> {
  const socket = connect(path);
  await once(socket, "connect");
  const pendingRequests: ((stats: ServerStats) => void)[] = [];
  onLines(socket, (message) => pendingRequests.shift()?.(message as ServerStats));
  const send = (command: Command): void => void socket.write(`${JSON.stringify(command)}\n`);
  const request = (command: Command): Promise<ServerStats> =>
    new Promise((resolve) => {
      pendingRequests.push(resolve);
      send(command);
    });
  return { send, request };
}

/** Returns the time in milliseconds on the monotonic clock that all processes on the machine share. */
export function sharedClockMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** Waits for delayed TCP acknowledgments, so that they do not count toward the next measurement. */
export function settle(ms = 150): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
