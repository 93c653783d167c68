import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

interface FaultProxyOptions {
  /** Address that the proxy listens on. Defaults to 127.0.0.1. */
  readonly listenHost?: string;
  /** Port that the proxy listens on. Defaults to any free port. */
  readonly listenPort?: number;
  /** Opens the upstream connection. By default, connects to the target port on 127.0.0.1. */
  readonly dial?: (port: number) => Socket;
  /** Closes a connection that carries no data for this long, as a load balancer does. By default, none is closed. */
  readonly idleTimeoutMs?: number;
}

/** A TCP proxy that injects network faults between clients and one server. */
export class FaultProxy {
  /** The destination to which the proxy forwards new connections. If undefined, the proxy resets new connections. */
  targetPort: number | undefined;
  /** Total bytes received from the server. */
  servedBytes = 0;
  /** Number of connections that were closed after `idleTimeoutMs`. */
  idleTimeouts = 0;
  #mode: "forward" | "refuse" | "black-hole" = "forward";
  readonly #listener = createServer({ noDelay: true });
  readonly #clients = new Set<Socket>();
  readonly #upstreams = new Set<Socket>();
  /** Sockets whose data and close events are not forwarded to the peer. */
  readonly #silenced = new WeakSet<Socket>();

  static async start(targetPort?: number, options: FaultProxyOptions = {}): Promise<FaultProxy> {
    const { listenHost = "127.0.0.1", listenPort = 0, dial = (port) => connect(port, "127.0.0.1") } = options;
    const proxy = new FaultProxy();
    proxy.targetPort = targetPort;
    proxy.#listener.on("connection", (client) => {
      client.setTimeout(options.idleTimeoutMs ?? 0, () => {
        // A connection that has fallen silent stands for a path that tells neither side anything.
        if (proxy.#silenced.has(client)) return;
        proxy.idleTimeouts++;
        client.destroy();
      });
      proxy.#accept(client, dial);
    });
    await once(proxy.#listener.listen(listenPort, listenHost), "listening");
    return proxy;
  }

  get port(): number {
    return (this.#listener.address() as AddressInfo).port;
  }

  get url(): string {
    const { address, port } = this.#listener.address() as AddressInfo;
    return `http://${address}:${port}`;
  }

  /** Number of connections that the server has not closed. */
  get serverConnections(): number {
    return this.#upstreams.size;
  }

  /** Resets the open connections, as if the server had been killed. */
  resetConnections(): void {
    for (const socket of this.#sockets()) {
      // A socket cannot be reset while it is connecting or shutting down.
      if (socket.readyState === "open") socket.resetAndDestroy();
      else socket.destroy();
    }
  }

  /** Discards the traffic of the open connections without notifying either side. New connections work. */
  silenceConnections(): void {
    for (const socket of this.#sockets()) this.#silence(socket);
  }

  /** Like {@link silenceConnections}, but also stops reading, so that the senders' buffers fill up. */
  stallConnections(): void {
    this.silenceConnections();
    for (const socket of this.#sockets()) socket.pause();
  }

  /** Closes only the client side of the open connections, leaving them half-open on the server. */
  dropClients(): void {
    this.silenceConnections();
    for (const socket of this.#clients) socket.destroy();
  }

  /** Resets open and new connections until {@link restore}. */
  refuse(): void {
    this.#mode = "refuse";
    this.resetConnections();
  }

  /** Discards the traffic of open and new connections until {@link restore}. */
  blackHole(): void {
    this.#mode = "black-hole";
    this.silenceConnections();
  }

  /** Resumes forwarding. Connections whose traffic was being discarded have lost data, so the proxy resets them. */
  restore(): void {
    if (this.#mode === "black-hole") this.resetConnections();
    this.#mode = "forward";
  }

  close(): void {
    this.#listener.close();
    this.resetConnections();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #sockets(): Socket[] {
    return [...this.#clients, ...this.#upstreams];
  }

  #accept(client: Socket, dial: (port: number) => Socket): void {
    if (this.targetPort === undefined || this.#mode === "refuse") {
      client.on("error", () => {}).resetAndDestroy();
      return;
    }
    const upstream = dial(this.targetPort).setNoDelay();
    upstream.on("data", (chunk) => (this.servedBytes += chunk.length));
    this.#forward(client, upstream, this.#clients);
    this.#forward(upstream, client, this.#upstreams);
  }

  #forward(from: Socket, to: Socket, open: Set<Socket>): void {
    open.add(from);
    from.pipe(to);
    // Ignore socket errors, because the close event that follows does the cleanup.
    from.on("error", () => {});
    from.on("close", () => {
      open.delete(from);
      if (!this.#silenced.has(from)) to.destroy();
    });
    if (this.#mode === "black-hole") this.#silence(from);
  }

  #silence(socket: Socket): void {
    this.#silenced.add(socket);
    socket.unpipe().resume();
  }
}
