import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { createServer, Socket } from "node:net";
import { openSocketFd, withNetworkNamespace } from "@bulrush/netlink/testing";

const [AF_INET, AF_INET6, SOCK_STREAM] = [2, 10, 1];
/** Each message is the number of its flow, in this many digits. */
const MESSAGE_BYTES = 8;

export type End = "client" | "server";
export const ENDS: readonly End[] = ["server", "client"];

export interface FlowPlan {
  readonly protocol: "tcp" | "udp";
  /** The client's network namespace, or "host". */
  readonly from: string;
  readonly sourcePort: number;
  readonly address: string;
  readonly port: number;
}

/** One end of a flow. */
interface Peer {
  write?: (message: string) => void;
  /** Set for TCP. */
  socket?: Socket;
  sent: number;
  received: number;
  /** How a TCP end has learned that the connection is over. */
  closedBy?: "fin" | "reset";
}

/** A TCP connection or UDP flow with both ends in this process. */
export class Flow {
  readonly plan: FlowPlan;
  readonly message: string;
  readonly client: Peer = { sent: 0, received: 0 };
  readonly server: Peer = { sent: 0, received: 0 };

  constructor(plan: FlowPlan, number: number) {
    this.plan = plan;
    this.message = String(number).padStart(MESSAGE_BYTES, "0");
  }

  /** True once the client's first message has reached the server. It does not count as sent or received. */
  get isOpen(): boolean {
    return this.server.write !== undefined;
  }

  get isDelivered(): boolean {
    return ENDS.every((from) => this.delivered(from) === this[from].sent);
  }

  send(from: End): void {
    this[from].sent++;
    this[from].write?.(this.message);
  }

  /** The number of messages of an end that have reached the other. */
  delivered(from: End): number {
    return this[from === "client" ? "server" : "client"].received;
  }

  get name(): string {
    const { address, from, port, protocol, sourcePort } = this.plan;
    return `${protocol} ${from}:${sourcePort} to [${address}]:${port}`;
  }
}

/** Opens flows between the network namespaces of a `KernelLab`. */
export class Flows {
  readonly #flows = new Map<string, Flow>();
  readonly #closeServers: (() => void)[] = [];
  #closeFlows: (() => void)[] = [];
  #count = 0;
  /** Counts the connections that the servers have accepted. */
  accepted = 0;

  /** Accepts TCP and UDP on a port. */
  async listen(place: string, addresses: readonly string[], port: number): Promise<void> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => this.#accept(socket));
    await once(
      inside(place, () => server.listen(port)),
      "listening",
    );
    this.#closeServers.push(() => server.close());
    for (const address of addresses) {
      const socket = bindUdp(place, address, port);
      socket.on("message", (data, peer) => {
        const flow = this.#flows.get(String(data));
        if (flow?.isOpen) flow.server.received++;
        else if (flow) flow.server.write = (message) => socket.send(message, peer.port, peer.address, () => {});
      });
      this.#closeServers.push(() => socket.close());
    }
  }

  /** Sends a flow's first packet. */
  start(plan: FlowPlan): Flow {
    const flow = new Flow(plan, ++this.#count);
    const { address, from, port, sourcePort } = plan;
    const isIPv6 = address.includes(":");
    this.#flows.set(flow.message, flow);
    if (plan.protocol === "udp") {
      const socket = bindUdp(from, isIPv6 ? "::" : "0.0.0.0", sourcePort);
      // A translation that was lost shows in the reply's source.
      socket.on(
        "message",
        (_, peer) => void (peer.address === address && peer.port === port && flow.client.received++),
      );
      flow.client.write = (message) => socket.send(message, port, address, () => {});
      this.#closeFlows.push(() => socket.close());
    } else {
      // Without this option of net.Server, the socket would read before it is connected.
      const options = {
        fd: inside(from, () => openSocketFd(isIPv6 ? AF_INET6 : AF_INET, SOCK_STREAM)),
        pauseOnCreate: true,
        allowHalfOpen: true,
      };
      const socket = new Socket(options).connect({ host: address, port, localPort: sourcePort }, () =>
        socket.setNoDelay().resume(),
      );
      this.#follow(socket, flow.client);
    }
    flow.client.write?.(flow.message);
    return flow;
  }

  /** Closes the sockets of all flows so far. */
  closeFlows(): void {
    for (const close of this.#closeFlows) close();
    this.#closeFlows = [];
    this.#flows.clear();
  }

  close(): void {
    this.closeFlows();
    for (const close of this.#closeServers) close();
  }

  #accept(socket: Socket): void {
    this.accepted++;
    socket.on("error", () => {});
    socket.once("data", (data: Buffer) => {
      const flow = this.#flows.get(String(data.subarray(0, MESSAGE_BYTES)));
      if (flow === undefined) socket.destroy();
      else this.#follow(socket, flow.server);
    });
  }

  #follow(socket: Socket, peer: Peer): void {
    peer.socket = socket;
    peer.write = (message) => socket.write(message);
    socket.on("data", (data: Buffer) => void (peer.received += data.length / MESSAGE_BYTES));
    socket.on("end", () => void (peer.closedBy ??= "fin"));
    socket.on("error", () => void (peer.closedBy ??= "reset"));
    this.#closeFlows.push(() => (socket.connecting || socket.destroyed ? socket.destroy() : socket.resetAndDestroy()));
  }
}

function inside<T>(place: string, open: () => T): T {
  return place === "host" ? open() : withNetworkNamespace(`/run/netns/${place}`, open);
}

/** Without a name lookup, the socket is created before `bind` returns, and so in the namespace. */
function bindUdp(place: string, address: string, port: number): UdpSocket {
  const family = address.includes(":") ? 6 : 4;
  const socket = createSocket({
    type: family === 6 ? "udp6" : "udp4",
    ipv6Only: family === 6,
    lookup: (name, _, done) => done(null, name, family),
  });
  return inside(place, () => socket.on("error", () => {}).bind({ address, port, exclusive: true }));
}
