import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeSync } from "node:fs";
import { Socket } from "node:net";
import type { Readable } from "node:stream";
import { bindFd, closeFd, openSocketFd, SOCKET, withNetworkNamespace } from "@bulrush/netlink/testing";

/** Result of a TCP connection attempt. */
export type Outcome = "connected" | "refused" | "timeout";

/** Address families and socket type from socket(2). */
const AF_INET = 2;
const AF_INET6 = 10;
const SOCK_STREAM = 1;
/** packet(7): `struct sockaddr_ll` has 20 bytes. */
const AF_PACKET = 17;
const SOCKADDR_LL_BYTES = 20;

/** Time without a reply after which a SYN counts as dropped. Covers one retransmission. */
const CONNECT_TIMEOUT_MS = 1500;
const ECHO_TIMEOUT_MS = 3000;
const COMMAND_TIMEOUT_MS = 60_000;
const GATEWAY = "169.254.1.1";
/** The link-local address derived from the host-side veth's MAC address (RFC 4291, appendix A). */
const GATEWAY_6 = "fe80::ecee:eeff:feee:eeee";

const SERVER = `
const net = require("node:net");
const ports = process.argv.slice(1).map(Number);
let left = ports.length;
for (const port of ports)
  net.createServer((socket) => socket.on("data", (data) => socket.write(data)).on("error", () => {}))
    .listen(port, () => { if (--left === 0) console.log("ready"); });
`;

/** Script that opens a TCP connection, forwards stdin to it and prints the responses. */
const CLIENT = `
const [address, port] = process.argv.slice(1);
const socket = require("node:net").connect({ host: address, port: Number(port) }, () => {
  socket.on("error", () => {});
  console.log("open");
});
socket.on("data", (data) => process.stdout.write(data));
process.stdin.on("data", (data) => socket.write(data));
`;

/** Script that sends a UDP datagram for each "ADDRESS PORT PAYLOAD" line on stdin and prints received payloads. */
const DATAGRAMS = `
const [address, port] = process.argv.slice(1);
const socket = require("node:dgram").createSocket(address.includes(":") ? "udp6" : "udp4");
socket.on("message", (payload) => process.stdout.write(payload));
socket.bind(Number(port), address, () => process.stdout.write("ready"));
process.stdin.on("data", (data) => {
  for (const line of String(data).trim().split("\\n")) {
    const [to, toPort, payload] = line.split(" ");
    socket.send(payload, Number(toPort), to, () => {});
  }
});
`;

const FLOOD = `
const [address, port] = process.argv.slice(1);
const socket = require("node:dgram").createSocket("udp4");
const burst = () => {
  for (let i = 0; i < 100; i++) socket.send("x", Number(port), address);
  socket.send("x", Number(port), address, () => setImmediate(burst));
};
socket.on("error", () => {}).bind(burst);
`;

/** An open UDP socket in a pod or on the external host. */
export interface DatagramSocket {
  readonly send: (address: string, port: number, payload: string) => void;
  /** Resolves with the next payload, or with "" after `timeoutMs` (default: 3 s). Payloads between calls are lost. */
  readonly receive: (timeoutMs?: number) => Promise<string>;
}

/**
 * A test network of real namespaces: pods, an external host, and the test's own namespace as the node.
 *
 *     pod a ─ eth0 ── calia ┐                 ┌ eth0 ── eth0 ─ ext (192.168.7.2)
 *     pod b ─ eth0 ── calib ┴ host (192.168.7.1)
 *
 * Pods reach the host through 169.254.1.1, as with Calico's CNI plugin. Use only inside `kernelTests`, which provides
 * private network and mount namespaces.
 */
export class KernelLab {
  readonly #children: ChildProcess[] = [];

  constructor() {
    this.run("mount -t tmpfs tmpfs /run");
    mkdirSync("/run/netns", { recursive: true });
    this.run("ip link set lo up");
    this.run("ip netns add ext");
    this.run("ip link add eth0 type veth peer name eth0 netns ext");
    // Duplicate address detection would leave the link-local address tentative for 2 s and block neighbor discovery.
    for (const prefix of ["", "ip netns exec ext "]) this.run(`${prefix}sysctl -qw net.ipv6.conf.eth0.accept_dad=0`);
    this.run("ip addr add 192.168.7.1/24 dev eth0");
    this.run("ip link set eth0 up");
    this.run("ip -n ext addr add 192.168.7.2/24 dev eth0");
    this.run("ip -n ext link set eth0 up");
    this.run("ip -n ext link set lo up");
    this.run("ip -n ext route add 10.65.0.0/16 via 192.168.7.1");
  }

  /** Runs a command, split at spaces without quoting, and returns its stdout. Throws if the command fails. */
  run(command: string, input = ""): string {
    const [program = "", ...args] = command.split(" ");
    return execFileSync(program, args, { encoding: "utf8", input, timeout: COMMAND_TIMEOUT_MS });
  }

  /** Loads rules with `nft -f`, as another program on the node would. */
  nft(rules: string): void {
    this.run("nft -f -", rules);
  }

  /** Adds IPv6 addresses to the node and the external host, and a route to the pods. Call before adding pods. */
  addIpv6(host: string, ext: string, pods: string): void {
    this.run("sysctl -qw net.ipv6.conf.all.forwarding=1");
    for (const [ipCommand, address] of [
      ["ip", host],
      ["ip -n ext", ext],
    ])
      this.run(`${ipCommand} addr add ${address}/64 dev eth0 nodad`);
    this.run(`ip -n ext route add ${pods} via ${host}`);
  }

  /** Creates a pod with an IPv4 and an optional IPv6 address. Its host-side veth is `cali<name>`. */
  addPod(name: string, address: string, address6?: string): void {
    this.run(`ip netns add ${name}`);
    this.run(`ip link add cali${name} address ee:ee:ee:ee:ee:ee type veth peer name eth0 netns ${name}`);
    // Duplicate address detection would delay IPv6 by up to two seconds.
    if (address6 !== undefined) {
      this.run(`sysctl -qw net.ipv6.conf.cali${name}.accept_dad=0`);
      this.run(`ip netns exec ${name} sysctl -qw net.ipv6.conf.eth0.accept_dad=0`);
    }
    this.run(`ip link set cali${name} up`);
    this.run(`ip -n ${name} link set lo up`);
    this.run(`ip -n ${name} addr add ${address}/32 dev eth0`);
    this.run(`ip -n ${name} link set eth0 up`);
    this.run(`ip -n ${name} route add ${GATEWAY} dev eth0 scope link`);
    this.run(`ip -n ${name} route add default via ${GATEWAY} dev eth0`);
    this.run(`ip -n ${name} neigh replace ${GATEWAY} lladdr ee:ee:ee:ee:ee:ee dev eth0 nud permanent`);
    if (address6 === undefined) return;
    this.run(`ip -n ${name} addr add ${address6}/128 dev eth0 nodad`);
    this.run(`ip -n ${name} route add default via ${GATEWAY_6} dev eth0`);
    this.run(`ip -n ${name} neigh replace ${GATEWAY_6} lladdr ee:ee:ee:ee:ee:ee dev eth0 nud permanent`);
  }

  /** Kills all processes in the network namespace, which closes their sockets. */
  killProcesses(name: string): void {
    for (const pid of this.run(`ip netns pids ${name}`).split("\n"))
      if (pid !== "") process.kill(Number(pid), "SIGKILL");
  }

  /** Kills the pod's processes and deletes its interface and network namespace. */
  removePod(name: string): void {
    this.killProcesses(name);
    this.run(`ip link del cali${name}`);
    this.run(`ip netns del ${name}`);
  }

  /** Returns the MAC address of a pod's eth0. */
  macOf(name: string): string {
    const [link] = JSON.parse(this.run(`ip -j -n ${name} link show eth0`)) as [{ address: string }];
    return link.address;
  }

  /** Sends a hex-encoded Ethernet frame from a pod's eth0. */
  sendFrame(name: string, hex: string): void {
    const [link] = JSON.parse(this.run(`ip -j -n ${name} link show eth0`)) as [{ ifindex: number }];
    const fd = withNetworkNamespace(`/run/netns/${name}`, () => openSocketFd(AF_PACKET, SOCKET.SOCK_RAW));
    const address = new Uint8Array(SOCKADDR_LL_BYTES);
    new DataView(address.buffer).setUint16(0, AF_PACKET, true);
    new DataView(address.buffer).setInt32(4, link.ifindex, true);
    bindFd(fd, address);
    writeSync(fd, Buffer.from(hex.replaceAll(" ", ""), "hex"));
    closeFd(fd);
  }

  /** Sends a raw IPv4 packet to the node from a pod or from the external host ("ext"). */
  sendIpv4(name: string, packet: Buffer): void {
    const [host] = JSON.parse(this.run(`ip -j link show ${name === "ext" ? "eth0" : `cali${name}`}`)) as [
      { address: string },
    ];
    const macs = `${host.address}${this.macOf(name)}`.replaceAll(":", "");
    this.sendFrame(name, `${macs} 0800 ${packet.toString("hex")}`);
  }

  /** Starts TCP echo servers in the named network namespace, or on the node if `name` is undefined. */
  async serve(name: string | undefined, ...ports: readonly number[]): Promise<void> {
    const server = this.#spawn(name, process.execPath, ["-e", SERVER, ...ports.map(String)]);
    await waitForStart(server, `TCP server on ${ports.join(", ")}`);
  }

  /**
   * Opens a persistent TCP connection. The returned function sends a payload and resolves with the echo, or with "" on
   * timeout.
   */
  async openConnection(name: string, address: string, port: number): Promise<(payload: string) => Promise<string>> {
    const client = this.#spawn(name, process.execPath, ["-e", CLIENT, address, String(port)]);
    const stdout = await waitForStart(client, `Connection from ${name} to ${address}:${port}`);
    return (payload) => {
      client.stdin?.write(payload);
      return nextOutput(stdout);
    };
  }

  async openUdpSocket(name: string, address: string, port: number): Promise<DatagramSocket> {
    const peer = this.#spawn(name, process.execPath, ["-e", DATAGRAMS, address, String(port)]);
    const stdout = await waitForStart(peer, `UDP socket on ${address}:${port}`);
    return {
      receive: (timeoutMs) => nextOutput(stdout, timeoutMs),
      send: (to, toPort, payload) => peer.stdin?.write(`${to} ${toPort} ${payload}\n`),
    };
  }

  /** Sends UDP datagrams at the maximum rate until `close()` is called. */
  flood(name: string, address: string, port: number): void {
    this.#spawn(name, process.execPath, ["-e", FLOOD, address, String(port)]);
  }

  /** Attempts a TCP connection from the named network namespace, or from the node if `name` is undefined. */
  async connect(name: string | undefined, address: string, port: number): Promise<Outcome> {
    // The kernel completes the TCP handshake by itself, so the result does not depend on process scheduling.
    const open = (): number => openSocketFd(address.includes(":") ? AF_INET6 : AF_INET, SOCK_STREAM);
    const fd = name === undefined ? open() : withNetworkNamespace(`/run/netns/${name}`, open);
    const socket = new Socket({ fd, readable: false }).connect(port, address);
    try {
      return (await eventWithin(socket, "connect", CONNECT_TIMEOUT_MS)) === undefined ? "timeout" : "connected";
    } catch {
      return "refused";
    } finally {
      socket.destroy();
    }
  }

  close(): void {
    for (const child of this.#children) child.kill("SIGKILL");
  }

  #spawn(name: string | undefined, program: string, args: readonly string[]): ChildProcess {
    const argv = name === undefined ? [program, ...args] : ["ip", "netns", "exec", name, program, ...args];
    const child = spawn(argv[0] ?? "", argv.slice(1), { stdio: ["pipe", "pipe", "inherit"] });
    this.#children.push(child);
    return child;
  }
}

/** Waits for the first output of a helper process and returns its stdout. Rejects if the process exits first. */
function waitForStart(child: ChildProcess, description: string): Promise<Readable> {
  return new Promise((resolve, reject) => {
    const { stdout } = child;
    stdout?.once("data", () => resolve(stdout));
    child.once("error", reject);
    child.once("close", (code, signal) => reject(new Error(`${description} failed: exit ${code ?? signal}`)));
  });
}

async function nextOutput(stdout: Readable, timeoutMs = ECHO_TIMEOUT_MS): Promise<string> {
  return (await eventWithin(stdout, "data", timeoutMs))?.join("") ?? "";
}

/** Returns the arguments of the next `event`, or undefined if none occurs within `ms`. Rejects on a stream error. */
async function eventWithin(stream: Readable, event: string, ms: number): Promise<unknown[] | undefined> {
  const timeout = new AbortController();
  // Count timer ticks instead of elapsed time, so that a stall of this process cannot cause a false timeout.
  let remainingMs = ms;
  const timer = setInterval(() => {
    remainingMs -= 100;
    if (remainingMs <= 0) timeout.abort();
  }, 100);
  try {
    return await once(stream, event, { signal: timeout.signal });
  } catch (error) {
    if (!timeout.signal.aborted) throw error;
    return undefined;
  } finally {
    clearInterval(timer);
  }
}
