/**
 * Opens TCP connections at a steady rate: `connect.ts LOAD`, where LOAD is a {@link Load} as JSON. Prints the elapsed
 * milliseconds, or fails if any connection is not accepted.
 */
import assert from "node:assert/strict";
import { openSync } from "node:fs";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import * as posix from "../../harness/lab/posix.ts";
import { paced } from "../processes/testbed.ts";

export interface Load {
  /** The network namespaces of each client and its server, and the server's address. */
  readonly paths: readonly { readonly from: string; readonly to: string; readonly address: string }[];
  readonly port: number;
  readonly count: number;
  readonly perSecond: number;
}

const CONNECT_TIMEOUT_MS = 10_000;

const { paths, port, count, perSecond } = JSON.parse(process.argv[2] ?? "") as Load;
const routes = [...Map.groupBy(paths, ({ to }) => to)].flatMap(([to, group]) => {
  posix.setNetwork(openSync(to, "r"));
  const listener = posix.openSocket(4, "stream");
  posix.bindAny(listener, 4, port);
  posix.listen(listener, 16);
  return group.map(({ from, address }) => ({
    listener,
    namespace: openSync(from, "r"),
    address: must(parseAddress(address), address),
  }));
});

function accept(listener: number): number {
  // Over veth pairs, the handshake is usually complete when connect() returns.
  const socket = posix.accept(listener);
  if (socket !== undefined) return socket;
  posix.pollSockets([{ fd: listener, events: posix.POLLIN }], CONNECT_TIMEOUT_MS);
  return must(posix.accept(listener), "an accepted connection");
}

const startMs = performance.now();
for await (const i of paced(count, perSecond)) {
  const { listener, namespace, address } = must(routes[i % routes.length], "a path");
  posix.setNetwork(namespace);
  const client = posix.openSocket(4, "stream");
  assert.equal(posix.startConnect(client, address, port), 0);
  const server = accept(listener);
  // A reset leaves a conntrack entry for 10 s. The 120 s of TIME_WAIT would overflow the table, whose size is global.
  posix.closeSocket(client, { reset: true });
  posix.closeSocket(server);
}
process.stdout.write(String(performance.now() - startMs));
