import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { bindAny, closeSocket, openSocket, sendTo } from "../../harness/lab/posix.ts";

/** The flows of a client are spread over this many server ports. */
export const SERVER_PORTS = 100;
/** The ports of a client's first flow. */
export const FIRST_PORTS = { client: 30_000, server: 1000 } as const;

/** Creates `count` conntrack entries by sending one datagram to the IPv4 address `to` for each. */
export function track(client: NetNamespace, to: string, count: number): void {
  const server = must(parseAddress(to), "an address");
  client.run(() => {
    for (let sent = 0; sent < count; sent += SERVER_PORTS) {
      const fd = openSocket(4, "datagram");
      bindAny(fd, 4, FIRST_PORTS.client + sent / SERVER_PORTS);
      for (let i = 0; i < Math.min(SERVER_PORTS, count - sent); i++)
        sendTo(fd, Buffer.of(0), server, FIRST_PORTS.server + i);
      closeSocket(fd);
    }
  });
}
