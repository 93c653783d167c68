import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { text } from "node:stream/consumers";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import type { NetNamespace } from "../lab/namespace.ts";
import { openSocket, startConnect } from "../lab/posix.ts";

/** Connects to 127.0.0.1 of another network namespace. A socket stays in the namespace in which it was created. */
export function connectInside(namespace: NetNamespace, port: number): Socket {
  const fd = namespace.run(() => openSocket(4, "stream"));
  startConnect(fd, must(parseAddress("127.0.0.1"), "the loopback address"), port);
  return new Socket({ fd, readable: true, writable: true });
}

/** Sends a GET request to 127.0.0.1 of a network namespace. Rejects if the port is closed, or after 30 s. */
export async function getInside(
  namespace: NetNamespace,
  port: number,
  path: string,
): Promise<{ readonly status: number; readonly text: string }> {
  const createConnection = (): Socket => connectInside(namespace, port);
  const request = get({ port, path, createConnection, signal: AbortSignal.timeout(30_000) });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return { status: response.statusCode ?? 0, text: await text(response) };
}
