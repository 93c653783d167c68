import { createSocket, type Socket } from "node:dgram";
import type { NetNamespace } from "./namespace.ts";

/** Returns an IPv4 UDP socket that is bound in a network namespace. The caller closes it. */
export function bindUdp(namespace: NetNamespace, address = "0.0.0.0", port = 0): Socket {
  // With a synchronous lookup, the socket is created inside the namespace.
  const socket = createSocket({ type: "udp4", lookup: (host, _, done) => done(null, host, 4) });
  return namespace.run(() => socket.bind({ address, port, exclusive: true }));
}
