import type { Socket } from "node:net";
import type { Clock } from "@bulrush/base";
import { CALICO_PREFIX_BYTES, calicoProbe, isCalicoProtocol } from "@bulrush/proto";
import { SyncClientError } from "./errors.ts";

/** Time allowed for the probe's connection and the server's response. */
const PROBE_TIMEOUT_MS = 2000;

/**
 * Finds out whether `socket`, a new connection, leads to Calico's Typha, and destroys it. Never rejects.
 *
 * Calico's Typha closes a Bulrush client's connection without a response, as does a proxy without backends or a server
 * that refuses the client certificate. Only its response to a hello in its own protocol tells them apart.
 */
export function isCalicoTypha(socket: Socket, clock: Clock): Promise<boolean> {
  return new Promise((resolve) => {
    let head = Buffer.alloc(0);
    const cancel = clock.after(PROBE_TIMEOUT_MS, () => socket.destroy());
    socket.on("data", (chunk: Buffer) => {
      head = Buffer.concat([head, chunk]);
      if (isCalicoProtocol(head) || head.length >= CALICO_PREFIX_BYTES) socket.destroy();
    });
    // A close event follows every error.
    socket.on("error", () => {});
    socket.on("close", () => {
      cancel();
      resolve(isCalicoProtocol(head));
    });
    socket.write(calicoProbe());
  });
}

export function calicoTyphaError(serverAddress: string): SyncClientError {
  return new SyncClientError(
    "SYNC_CLIENT_CALICO_TYPHA",
    `Server ${serverAddress} is Calico's Typha, whose protocol Bulrush does not speak. Use the address or Service of bulrush-typha`,
  );
}
