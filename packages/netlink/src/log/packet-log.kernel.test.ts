import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { mock, test } from "node:test";
import { kernelTests } from "@bulrush/testkit";
import { hasErrno } from "../errors.ts";
import { openRouteConnection } from "../route/open-route-connection.ts";
import type { LogPacket } from "./log-packet.ts";
import { openPacketLog } from "./open-packet-log.ts";

const FLOOD = 500;
const RULES = `table inet t {
  chain out {
    type filter hook output priority 0;
    udp dport 9 log group 1 prefix "DIR0|np/a" snaplen 80
    udp dport 10 log group 2 prefix "DPE|tier"
  }
}`;

function watch(options: { readonly receiveBufferBytes?: number } = {}) {
  const packets: LogPacket[] = [];
  const onLost = mock.fn();
  const reader = openPacketLog({ groups: [1, 2], ...options, onPacket: (packet) => packets.push(packet), onLost });
  return { reader, packets, onLost };
}

kernelTests(import.meta.filename, () => {
  const routes = openRouteConnection();
  routes.write({ kind: "change-link", link: "lo", change: { up: true } });
  execFileSync("nft", ["-f", "-"], { input: RULES });
  const send = (address: string, port: number): Promise<void> => {
    const socket = createSocket(address.includes(":") ? "udp6" : "udp4");
    return new Promise((resolve) => {
      socket.send("x", port, address, () => socket.close(() => resolve()));
    });
  };

  test("openPacketLog() reports IPv4 and IPv6 packets with their prefix", async () => {
    const { reader, packets } = watch();
    await send("127.0.0.1", 9);
    await send("::1", 10);
    assert.equal(reader.read(10), 2);
    reader.close();
    const [first, second] = packets.map(({ bytes: _bytes, sourcePort, ...rest }) => {
      assert.ok((sourcePort ?? 0) > 0);
      return rest;
    });
    assert.deepEqual(first, {
      protocol: 17,
      prefix: "DIR0|np/a",
      source: "127.0.0.1",
      destination: "127.0.0.1",
      destinationPort: 9,
    });
    assert.deepEqual(second, {
      protocol: 17,
      prefix: "DPE|tier",
      source: "::1",
      destination: "::1",
      destinationPort: 10,
    });
  });

  test("openPacketLog() passes on every packet in order, whatever the limit of a read", async () => {
    const { packets, reader } = watch();
    const ports = Array.from({ length: 23 }, (_, i) => (i % 3 === 0 ? 9 : 10));
    for (const port of ports) await send("127.0.0.1", port);
    const counts = [1, 2, 7, 0, 100, 100].map((limit) => reader.read(limit));
    reader.close();
    assert.deepEqual(counts, [1, 2, 7, 0, 13, 0]);
    assert.deepEqual(
      packets.map(({ destinationPort }) => destinationPort),
      ports,
    );
  });

  test("openPacketLog() fails with EPERM until the group's current subscriber closes", () => {
    const first = watch();
    assert.throws(
      () => watch(),
      (error) => hasErrno(error, "EPERM"),
    );
    first.reader.close();
    watch().reader.close();
  });

  test("openPacketLog() reports a buffer overflow and continues", async () => {
    const state = watch({ receiveBufferBytes: 4096 });
    execFileSync("bash", ["--norc", "-c", `for i in {1..${FLOOD}}; do echo x > /dev/udp/127.0.0.1/9; done`]);
    state.reader.read(FLOOD);
    assert.equal(state.onLost.mock.callCount(), 1);
    await send("::1", 10);
    state.reader.read(1);
    assert.ok(state.packets.some(({ prefix }) => prefix === "DPE|tier"));
    assert.ok(state.packets.length < FLOOD);
    state.reader.close();
  });
});
