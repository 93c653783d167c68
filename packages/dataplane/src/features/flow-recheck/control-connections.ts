import { joinHostPort, minOf } from "@bulrush/base";
import { docsLink } from "@bulrush/base/docs";
import type { ConntrackFlow } from "@bulrush/netlink";
import type { ControlAddress } from "../../api/control-address.ts";
import type { ApplyContext, Host } from "../../core/reconciler.ts";
import { isOpenTcpConnection } from "./denied-flows.ts";

/** The number of current and former servers that are remembered. */
const MAX_SERVERS = 512;
/** The agent does not learn when a kept connection closes, so it looks for it again after this time. */
const RECHECK_MS = 60_000;

/** One of the denied connections from an address of the host to a server. */
interface KeptConnection {
  readonly flow: ConntrackFlow;
  readonly role: string;
  readonly recheckAtMs: number;
}

/**
 * Keeps and reports the host's open TCP connections to the agent's servers. If a policy denies those by mistake, its
 * correction can arrive only over a connection that is still open, such as Typha's to the API server.
 */
export class ControlConnections {
  readonly #host: Host;
  /**
   * The role of each server by its address and port, with the current servers last. Former ones count too, because a
   * connection stays on its address when the server's name moves to another.
   */
  readonly #roles = new Map<string, string>();
  /** The control addresses that `#roles` last took in. */
  #addresses: readonly ControlAddress[] = [];
  /** By {@link pathOf}. */
  readonly #kept = new Map<string, KeptConnection>();
  #isReported = false;

  constructor(host: Host) {
    this.#host = host;
  }

  get hasKept(): boolean {
    return this.#kept.size > 0;
  }

  /** The monotonic time at which a walk should look for the kept connections again, or Infinity. */
  get recheckAtMs(): number {
    return minOf(Array.from(this.#kept.values(), ({ recheckAtMs }) => recheckAtMs));
  }

  /** Takes in the agent's current servers. Call it at the start of every apply. */
  followServers(): void {
    const addresses = this.#host.controlAddresses();
    if (addresses === this.#addresses) return;
    this.#addresses = addresses;
    for (const { address, port, role } of addresses) {
      if (port === undefined) continue;
      const server = joinHostPort(address, port);
      this.#roles.delete(server);
      this.#roles.set(server, role);
    }
    const oldest = [...this.#roles.keys()].slice(0, -MAX_SERVERS);
    for (const server of oldest) this.#roles.delete(server);
  }

  /** Returns true, and notes the flow, if it must stay although policy denies it. */
  keep(flow: ConntrackFlow, localAddresses: Pick<ReadonlySet<string>, "has">): boolean {
    if (!isOpenTcpConnection(flow) || !localAddresses.has(flow.original.source)) return false;
    const role = this.#roles.get(serverOf(flow));
    if (role === undefined) return false;
    this.#kept.set(pathOf(flow), { flow, role, recheckAtMs: this.#host.clock.monotonicMs() + RECHECK_MS });
    return true;
  }

  /** Returns true if a flow has the same source address and server as a kept connection. */
  isOnKeptPath(flow: ConntrackFlow): boolean {
    return this.#kept.has(pathOf(flow));
  }

  /** Returns a function to call after a walk. It forgets the connections in scope that the walk has not kept again. */
  beginWalk(isInScope: (flow: ConntrackFlow) => boolean): () => void {
    const earlier = [...this.#kept].filter(([, { flow }]) => isInScope(flow));
    return () => {
      for (const [path, connection] of earlier) if (this.#kept.get(path) === connection) this.#kept.delete(path);
    };
  }

  /** Adds a notice while a connection is kept, and logs when that begins. Call it once in every apply. */
  report(context: ApplyContext): void {
    const [first] = this.#kept.values();
    const wasReported = this.#isReported;
    this.#isReported = first !== undefined;
    if (first === undefined) return;
    // Policy sees the backend of a Service.
    const backend = joinHostPort(first.flow.reply.source, first.flow.reply.sourcePort ?? 0);
    const message = `Policy denies the host's connections to ${first.role} at ${backend}. The open ones are kept, so that a correction can arrive`;
    if (!wasReported) context.log("warn", message, {});
    // An overdue recheck has failed, and the dataplane repeats it with a backoff.
    if (this.recheckAtMs > context.nowMs) context.requeueAt(this.recheckAtMs);
    context.notices.push({
      kind: "ConnectionsKept",
      subject: this.#host.config.FelixHostname,
      message,
      remedy: `Allow them, or delete the policy, before anything on the node restarts. See ${docsLink("how-to/troubleshooting.md#a-policy-locks-you-out-of-a-node")}`,
    });
  }
}

function serverOf({ original }: ConntrackFlow): string {
  return joinHostPort(original.destination, original.destinationPort ?? 0);
}

function pathOf(flow: ConntrackFlow): string {
  return `${flow.original.source} ${serverOf(flow)}`;
}
