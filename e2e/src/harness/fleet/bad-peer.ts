import { connect, type Socket } from "node:net";
import { connect as tlsConnect } from "node:tls";
import { encodeMessage, PROTOCOL_VERSION } from "@bulrush/proto";
import type { TLSMaterial } from "@bulrush/sync-client";
import { upgradeRequest } from "../../load/dialer.ts";
import { maskedFrame, OPCODE_PING } from "../../load/frame-reader.ts";

/** The kinds of client misbehavior that `connectBadPeer()` can simulate. */
export const MISBEHAVIORS = ["garbage", "half-open", "silent", "slow-reader", "flood"] as const;
export type Misbehavior = (typeof MISBEHAVIORS)[number];

/** Opens a connection that misbehaves. The caller destroys it. */
export function connectBadPeer(misbehavior: Misbehavior, port: number, tls: TLSMaterial, name: string): Socket {
  if (misbehavior === "garbage" || misbehavior === "half-open") {
    const socket = connect(port, "127.0.0.1");
    socket.on("error", () => {});
    if (misbehavior === "garbage") socket.write(Buffer.alloc(10_000, 0x16));
    return socket;
  }
  const { ca, cert, key } = tls;
  const socket = tlsConnect({ port, host: "127.0.0.1", ca, cert, key, checkServerIdentity: () => undefined });
  socket.on("error", () => {});
  if (misbehavior === "silent") return socket;
  const hello = encodeMessage({
    type: "hello",
    version: PROTOCOL_VERSION,
    hostname: name,
    syncer: "felix",
    info: "bad",
    clientId: name,
  });
  socket.write(upgradeRequest({ host: "127.0.0.1", port }));
  socket.write(maskedFrame(hello));
  if (misbehavior === "slow-reader") socket.pause();
  else for (let i = 0; i < 2000; i++) socket.write(maskedFrame(Buffer.from("flood"), OPCODE_PING));
  return socket;
}
