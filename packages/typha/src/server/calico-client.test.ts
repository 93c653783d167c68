import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { connect as tlsConnect } from "node:tls";
import { calicoProbe } from "@bulrush/proto";
import { gobStructDefinition, ManualClock, waitFor } from "@bulrush/testkit";
import { type ListeningServer, serve } from "../testing/listening-server.ts";
import { clientTls } from "../testing/websocket-client.ts";

const RULE = { commonName: "typha-client" };
const HELLO = gobStructDefinition("Envelope");

/** Sends `bytes`, over TLS if there is a certificate, and waits until the server closes the connection. */
async function send(port: number, certificate: string | undefined, bytes: Uint8Array): Promise<void> {
  const address = { host: "127.0.0.1", port };
  const socket = certificate === undefined ? connect(address) : tlsConnect({ ...clientTls(certificate), ...address });
  socket.resume().write(bytes);
  await once(socket, "close").catch(() => {});
}

function warnings({ logger }: ListeningServer) {
  return logger.records.filter(({ level }) => level === "warn");
}

for (const [title, rule, certificate] of [
  ["without TLS", undefined, undefined],
  ["with TLS", RULE, "client-cn"],
  ["with a certificate that is refused", RULE, "client-bad"],
  ["that does not use the server's TLS", RULE, undefined],
] as const) {
  test(`Typha names a Calico client ${title}, and no other peer`, async () => {
    const server = await serve(rule);
    await send(server.port, certificate, HELLO);
    await waitFor(() => warnings(server).length === 1);
    const [{ message, fields } = assert.fail()] = warnings(server);
    assert.match(message, /Calico's sync protocol/);
    assert.match(String(fields["peer"]), /^127\.0\.0\.1:\d+$/);
    assert.match(String(fields["remedy"]), /Calico's Typha/);

    const others = [gobStructDefinition("Request"), calicoProbe(), Buffer.from("SSH-2.0-OpenSSH_9.2\r\n")];
    for (const bytes of others) await send(server.port, certificate, bytes);
    await waitFor(() => warnings(server).length === 1 + others.length);
    assert.equal(warnings(server).filter((record) => record.message === message).length, 1);
    assert.match(await server.metrics.text(), /^bulrush_typha_connections_rejected\{code="calico-protocol"\} 1$/m);
  });
}

test("Typha counts every connection of a Calico client, and logs 30 per minute", async () => {
  const server = await serve(undefined, {}, new ManualClock());
  for (let i = 0; i < 40; i++) await send(server.port, undefined, HELLO);
  await waitFor(async () => assert.match(await server.metrics.text(), /code="calico-protocol"\} 40$/m));
  assert.equal(warnings(server).length, 30);
});
