import { type AddressInfo, connect, type Socket } from "node:net";
import { type CancelTimer, type Clock, hasCode, messageOf } from "@bulrush/base";
import { peerName } from "./peer-name.ts";

/** Interval between self-test connections to the sync port. */
const INTERVAL_MS = 10_000;
const TIMEOUT_MS = 5000;
/** Number of consecutive failed self-test connections to the sync port after which a problem is reported. */
const FAILURE_THRESHOLD = 2;
/** Errors of connect(2) for an unreachable address, for example with IPv6 disabled. They do not fail the probe. */
const UNREACHABLE_CODES = ["EADDRNOTAVAIL", "ENETUNREACH", "EAFNOSUPPORT"];

export interface AcceptProbeOptions {
  readonly clock: Clock;
  /**
   * Called with the reason after Typha repeatedly fails to connect to its own sync port, and with undefined after each
   * success.
   */
  readonly onResult: (problem: string | undefined) => void;
  /** Opens the connection with which Typha probes its own sync port. Defaults to a TCP connection. */
  readonly connect?: (host: string, port: number) => Socket;
}

/**
 * Periodically connects to Typha's own sync port to verify that it accepts connections. This detects file descriptor
 * exhaustion, during which Node.js silently accepts and closes connections.
 *
 * ```
 *  probe --connect--> kernel --accept--> listener calls isOwn() --> success
 *      |                  \--- closed, refused or not accepted within 5 s --> failure
 *      \--- address unreachable --> try the next address; no failure if none is left
 * ```
 * Invariant: at most one probe is in flight, from `#localAddress`. One timer runs between `start` and `stop`.
 */
export class AcceptProbe {
  readonly #options: AcceptProbeOptions;
  #address: AddressInfo | undefined;
  #socket: Socket | undefined;
  #localAddress: string | undefined;
  #failures = 0;
  #cancel: CancelTimer = () => {};

  constructor(options: AcceptProbeOptions) {
    this.#options = options;
  }

  /** Starts probing the listener at `address`. */
  start(address: AddressInfo): void {
    this.stop();
    this.#address = address;
    this.#failures = 0;
    this.#schedule();
  }

  stop(): void {
    this.#cancel();
    this.#closeSocket();
    this.#address = undefined;
  }

  /**
   * Returns true, and closes the socket, if `accepted` is the connection that Typha opened to probe its own listener.
   * The listener must then ignore the socket.
   */
  isOwn(accepted: Socket): boolean {
    if (this.#localAddress === undefined || peerName(accepted) !== this.#localAddress) return false;
    accepted.destroy();
    this.#end(undefined);
    return true;
  }

  #schedule(): void {
    const address = this.#address;
    if (address === undefined) return;
    const hosts = probeAddresses(address.address);
    this.#cancel = this.#options.clock.after(INTERVAL_MS, () => this.#begin(address.port, hosts));
  }

  /** Probes the first address, and the next if that is unreachable. If none remains, ends without a failure. */
  #begin(port: number, [host, ...others]: readonly string[]): void {
    if (host === undefined) return this.#end(undefined);
    this.#cancel();
    this.#closeSocket();
    const { clock, connect = connectTcp } = this.#options;
    const socket = connect(host, port);
    this.#socket = socket;
    this.#cancel = clock.after(TIMEOUT_MS, () => this.#fail(socket, `not accepted within ${TIMEOUT_MS / 1000} s`));
    socket.on("error", (error) => {
      if (!UNREACHABLE_CODES.some((code) => hasCode(error, code))) this.#fail(socket, messageOf(error));
      else if (this.#socket === socket) this.#begin(port, others);
    });
    socket.on("close", () => this.#fail(socket, "closed before being accepted"));
    // On the next tick the socket has a local port, but the listener has not accepted the connection yet.
    process.nextTick(() => {
      const { address: remoteAddress, port: remotePort } = socket.address() as Partial<AddressInfo>;
      if (this.#socket !== socket || remotePort === undefined) return;
      this.#localAddress = peerName({ remoteAddress, remotePort });
    });
  }

  #fail(socket: Socket, reason: string): void {
    if (this.#socket === socket) this.#end(`self-test connection failed: ${reason}`);
  }

  #end(problem: string | undefined): void {
    this.#cancel();
    this.#closeSocket();
    this.#failures = problem === undefined ? 0 : this.#failures + 1;
    this.#schedule();
    if (problem === undefined || this.#failures >= FAILURE_THRESHOLD) this.#options.onResult(problem);
  }

  #closeSocket(): void {
    const socket = this.#socket;
    this.#socket = undefined;
    this.#localAddress = undefined;
    socket?.destroy();
  }
}

function connectTcp(host: string, port: number): Socket {
  return connect({ host, port });
}

/** Returns the local addresses to try for a listen address. With IPv6 disabled, `::` binds but `::1` is unreachable. */
function probeAddresses(address: string): readonly string[] {
  if (address === "::") return ["::1", "127.0.0.1"];
  return [address === "0.0.0.0" ? "127.0.0.1" : address];
}
