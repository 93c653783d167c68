import { must } from "@bulrush/base";
import { type Address, parseAddress } from "@bulrush/ip";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { bindAny, closeSocket, openSocket, receiveFrom, sendTo } from "../../harness/lab/posix.ts";
import { FIRST_PORTS, SERVER_PORTS } from "./track.ts";

/** A server for many UDP flows. It answers each datagram, because a flow without a reply passes policy like a new one. */
export class DatagramFlows {
  readonly #address: Address;
  readonly #listeners: readonly number[];

  constructor(server: NetNamespace, address: string) {
    this.#address = must(parseAddress(address), "an address");
    this.#listeners = Array.from({ length: SERVER_PORTS }, (_, index) => {
      const fd = server.run(() => openSocket(4, "datagram"));
      bindAny(fd, 4, FIRST_PORTS.server + index);
      return fd;
    });
  }

  /** Sends a datagram on each of a client's first `count` flows, a multiple of `SERVER_PORTS`. Returns how many arrived. */
  exchange(client: NetNamespace, count: number): number {
    let arrived = 0;
    for (let socket = 0; socket < count / SERVER_PORTS; socket++) {
      const fd = client.run(() => openSocket(4, "datagram"));
      bindAny(fd, 4, FIRST_PORTS.client + socket);
      for (let port = 0; port < SERVER_PORTS; port++)
        sendTo(fd, Buffer.of(0), this.#address, FIRST_PORTS.server + port);
      // The kernel forwards over veth pairs within the call that sends.
      arrived += this.#answer();
      closeSocket(fd);
    }
    return arrived;
  }

  #answer(): number {
    let answered = 0;
    for (const fd of this.#listeners)
      for (let datagram = receiveFrom(fd); datagram !== undefined; datagram = receiveFrom(fd)) {
        sendTo(fd, datagram.bytes, datagram.from, datagram.port);
        answered++;
      }
    return answered;
  }
}
