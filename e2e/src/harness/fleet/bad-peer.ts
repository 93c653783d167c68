import { connect, type Socket } from "node:net";
import { connect as tlsConnect } from "node:tls";
import { encodeMessage } from "@bulrush/proto";
import type { TLSMaterial } from "@bulrush/sync-client";
import { upgradeRequest } from "../../load/dialer.ts";
import { maskedFrame, OPCODE_PING } from "../../load/frame-reader.ts";

/** Ways in which a peer can be a burden. */
export const BAD_WAYS = ["garbage", "half-open", "silent", "slow-reader", "flood"] as const;
export type BadWay = (typeof BAD_WAYS)[number];

/** Opens a connection that misbehaves. The caller destroys it. */
export function badPeer(way: BadWay, port: number, tls: TLSMaterial, name: string): Socket {
  if (way === "garbage" || way === "half-open") {
    const socket = connect(port, "127.0.0.1");
    socket.on("error", () => {});
    if (way === "garbage") socket.write(Buffer.alloc(10_000, 0x16));
    return socket;
  }
  const { ca, cert, key } = tls;
  const socket = tlsConnect({ port, host: "127.0.0.1", ca, cert, key, checkServerIdentity: () => undefined });
  socket.on("error", () => {});
  if (way === "silent") return socket;
  const hello = encodeMessage({
    type: "hello",
    version: 1,
    hostname: name,
    syncer: "felix",
    info: "bad",
    clientId: name,
  });
  socket.write(upgradeRequest({ host: "127.0.0.1", port }));
  socket.write(maskedFrame(hello));
  if (way === "slow-reader") socket.pause();
  else for (let i = 0; i < 2000; i++) socket.write(maskedFrame(Buffer.from("flood"), OPCODE_PING));
  return socket;
}
