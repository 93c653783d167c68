import { closeSync, openSync, writeSync } from "node:fs";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import { openPacketSocket } from "@bulrush/netlink/testing";
import { execa } from "execa";
import { runInNamespace } from "../../harness/lab/namespace.ts";
import { bindAny, closeSocket, openSocket, receiveFrom, sendTo } from "../../harness/lab/posix.ts";
import { IPPROTO_UDP } from "./packets.ts";

/** Selects frames of every EtherType (linux/if_ether.h). */
const ETH_P_ALL = 3;

/** An interface as `ip -json -details address` prints it. */
export interface IpInterface {
  readonly ifindex: number;
  readonly ifname: string;
  /** The index of a veth's peer. */
  readonly link_index?: number;
  /** The name of the bridge that the interface belongs to. */
  readonly master?: string;
  /** The MAC address. */
  readonly address: string;
  readonly linkinfo?: {
    readonly info_kind?: string;
    readonly info_data?: { readonly id?: number; readonly port?: number };
  };
  readonly addr_info: readonly { readonly local: string; readonly scope: string }[];
}

/** Returns the distinct global addresses of some interfaces, IPv4 first. */
export function addressesOf(...links: readonly IpInterface[]): string[] {
  const global = links.flatMap(({ addr_info }) => addr_info.filter(({ scope }) => scope === "global"));
  return [...new Set(global.map(({ local }) => local))].toSorted((a, b) => familyOf(a) - familyOf(b));
}

export const familyOf = (address: string): 4 | 6 => (address.includes(":") ? 6 : 4);

/** The network namespace of a pod, a node or a machine outside the cluster, in which this process opens sockets. */
export class Host {
  readonly name: string;
  readonly links: readonly IpInterface[];
  /** The interface that leads to the rest of the cluster. */
  readonly uplink: IpInterface;
  readonly #path: string;
  readonly #namespace: number;
  readonly #listeners: number[] = [];

  private constructor(name: string, path: string, links: readonly IpInterface[]) {
    this.name = name;
    this.links = links;
    this.uplink = must(
      links.find(({ ifname }) => ifname === "eth0" || ifname === "br0"),
      `the uplink of ${name}`,
    );
    this.#path = path;
    this.#namespace = openSync(path, "r");
  }

  /** Opens the network namespace at `path` and reads its interfaces. The caller closes the host. */
  static async open(name: string, path: string): Promise<Host> {
    const { stdout } = await execa`nsenter --net=${path} ip -json -details address`;
    return new Host(name, path, JSON.parse(stdout) as IpInterface[]);
  }

  /** Returns the uplink's address of one IP family. */
  address(family: 4 | 6): string {
    return must(addressesOf(this.uplink)[family === 4 ? 0 : 1], `the IPv${family} address of ${this.name}`);
  }

  /** Runs a shell script in the network namespace, and returns its output. */
  async shell(script: string): Promise<string> {
    return (await execa`nsenter --net=${this.#path} sh -ec ${script}`).stdout;
  }

  /**
   * Sends one packet from a new socket, so that it belongs to no earlier flow. UDP needs no capability, and other
   * protocols need NET_RAW. A packet that the host refuses to send is lost silently.
   */
  send(to: string, port: number, payload: Buffer, protocol: number = IPPROTO_UDP): void {
    const kind = protocol === IPPROTO_UDP ? "datagram" : "raw";
    const fd = runInNamespace(this.#namespace, () => openSocket(familyOf(to), kind, protocol));
    sendTo(fd, payload, must(parseAddress(to), to), port);
    closeSocket(fd);
  }

  /** Sends an Ethernet frame, as a process with NET_RAW can. */
  sendFrame(frame: Buffer, { ifindex }: IpInterface = this.uplink): void {
    const fd = runInNamespace(this.#namespace, () => openPacketSocket({ device: ifindex, ethertype: 0 }));
    try {
      writeSync(fd, frame);
    } catch (error) {
      // A veth reports that its peer has dropped the frame.
      if ((error as NodeJS.ErrnoException).code !== "ENOBUFS") throw error;
    } finally {
      closeSocket(fd);
    }
  }

  /** Listens on a UDP port in both IP families. Returns a function that takes the queued payloads. */
  listen(port: number): () => Buffer[] {
    const fd = runInNamespace(this.#namespace, () => openSocket(6, "datagram"));
    bindAny(fd, 6, port);
    return this.#reader(fd);
  }

  /** Captures the frames for the uplink's MAC address. Returns a function that takes the queued frames. */
  capture(): () => Buffer[] {
    const { ifindex: device, address } = this.uplink;
    const read = this.#reader(
      runInNamespace(this.#namespace, () => openPacketSocket({ device, ethertype: ETH_P_ALL })),
    );
    return () => read().filter((frame) => frame.toString("hex", 0, 6) === address.replaceAll(":", ""));
  }

  close(): void {
    for (const fd of [...this.#listeners, this.#namespace]) closeSync(fd);
  }

  #reader(fd: number): () => Buffer[] {
    this.#listeners.push(fd);
    return () => {
      const queued: Buffer[] = [];
      for (let next = receiveFrom(fd); next !== undefined; next = receiveFrom(fd)) queued.push(next.bytes);
      return queued;
    };
  }
}
