import type { Socket } from "node:net";
import { joinHostPort } from "@bulrush/base";

/** Formats a socket's remote address as "10.0.0.7:41234" or "[fd00::7]:41234". IPv4-mapped addresses appear as IPv4. */
export function remoteAddressOf(socket: Pick<Socket, "remoteAddress" | "remotePort">): string {
  const { remoteAddress, remotePort } = socket;
  if (remoteAddress === undefined) return "unknown";
  const address = remoteAddress.replace(/^::ffff:(?=\d+\.)/, "");
  return joinHostPort(address, `${remotePort}`);
}
