import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { before, test, type TestContext } from "node:test";
import { createServer as createTLSServer } from "node:tls";
import { must } from "@bulrush/base";
import { CertificateAuthority, gobStructDefinition, type Identity, waitFor } from "@bulrush/testkit";
import type { ServerAddress } from "./server-address.ts";
import { startClient } from "./testing/fixture.ts";
import type { TLSMaterial } from "./tls.ts";

let tls: TLSMaterial;
let untrusted: TLSMaterial;
let serverFiles: { readonly ca: string; readonly cert: string; readonly key: string };
before(() => {
  const authority = new CertificateAuthority("ours");
  const ca = readFileSync(authority.caFile, "utf8");
  const read = ({ certFile, keyFile }: Identity) => ({
    ca,
    cert: readFileSync(certFile, "utf8"),
    key: readFileSync(keyFile, "utf8"),
  });
  serverFiles = read(authority.issue({ commonName: "typha-server" }));
  tls = { ...read(authority.issue({ commonName: "typha-client" })), serverCN: "typha-server", token: "secret" };
  untrusted = { ...tls, ...read(new CertificateAuthority("foreign").issue({ commonName: "typha-client" })) };
});

/** Responds to the first bytes of a connection. */
type Behavior = (socket: Socket, head: string) => void;

/** Like Calico's Typha, responds only to a hello in its own protocol, and hangs up on anything else. */
const respondingWith =
  (response: Buffer): Behavior =>
  (socket, head) => {
    if (!head.includes("syncproto.MsgClientHello")) return void socket.destroy();
    socket.write(response.subarray(0, 5), () => socket.write(response.subarray(5)));
  };
const CALICO = respondingWith(gobStructDefinition("Envelope"));

async function listen(t: TestContext, hasTLS: boolean, behavior: Behavior): Promise<ServerAddress> {
  const onConnection = (socket: Socket): void => {
    t.after(() => void socket.destroy());
    socket.on("error", () => {}).once("data", (head: Buffer) => behavior(socket, head.toString("latin1")));
  };
  const server = hasTLS
    ? createTLSServer({ ...serverFiles, requestCert: true }, onConnection)
    : createServer(onConnection);
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => void server.close());
  return { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
}

function dial(t: TestContext, address: ServerAddress, material: TLSMaterial | undefined) {
  const fixture = startClient([address], material && { tls: material });
  t.after(() => fixture.client.stop());
  const error = () => waitFor("the client reports an error", () => must(fixture.client.state().lastError, "an error"));
  return { ...fixture, error };
}

for (const [title, clientTLS, serverTLS] of [
  ["without TLS", false, false],
  ["with TLS", true, true],
  ["that does not use the client's TLS", true, false],
] as const) {
  test(`the client identifies Calico's Typha ${title}`, async (t) => {
    const address = await listen(t, serverTLS, CALICO);
    const { code, message } = await dial(t, address, clientTLS ? tls : undefined).error();
    assert.equal(code, "SYNC_CLIENT_CALICO_TYPHA");
    assert.match(message, /127\.0\.0\.1:\d+ is Calico's Typha.*bulrush-typha/);
    assert.doesNotMatch(message, /certificate/);
  });
}

for (const [title, behavior] of [
  ["hangs up on everything", (socket) => void socket.destroy()],
  ["speaks another gob protocol", respondingWith(Buffer.concat([gobStructDefinition("Response"), Buffer.alloc(100)]))],
  ["sends endless other data", respondingWith(Buffer.alloc(1 << 20, "x"))],
] as const satisfies readonly (readonly [string, Behavior])[]) {
  test(`the client keeps its original error for a server that ${title}`, async (t) => {
    assert.equal((await dial(t, await listen(t, false, behavior), undefined).error()).code, "SYNC_CLIENT_CONNECT");
    assert.equal((await dial(t, await listen(t, true, behavior), tls).error()).code, "SYNC_CLIENT_TLS_REFUSED");
  });
}

test("the client reports a certificate error if Calico's Typha refuses its certificate", async (t) => {
  assert.equal((await dial(t, await listen(t, true, CALICO), untrusted).error()).code, "SYNC_CLIENT_TLS_REFUSED");
});

for (const ending of ["times out", "ends with the client"] as const) {
  test(`an unanswered probe carries no credentials and ${ending}`, async (t) => {
    const probe = Promise.withResolvers<{ readonly socket: Socket; readonly head: string }>();
    const address = await listen(t, false, (socket, head) => {
      if (head.includes("MsgClientHello")) probe.resolve({ socket, head });
      else socket.destroy();
    });
    const { client, clock, error } = dial(t, address, tls);
    const { socket, head } = await probe.promise;
    assert.doesNotMatch(head, /secret/);
    const closed = once(socket, "close");
    if (ending === "ends with the client") await client.stop();
    else {
      await clock.advance(2000);
      assert.equal((await error()).code, "SYNC_CLIENT_CONNECT");
    }
    await closed;
  });
}
