import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { loadFelixConfig } from "@bulrush/config";
import { CertificateAuthority, recordingLogger, tempDirectory } from "@bulrush/testkit";
import { ManagerClient } from "./manager-client.ts";

function clientFor(env: Record<string, string>): ManagerClient & Disposable {
  const config = loadFelixConfig({ env }).values;
  const client = new ManagerClient({ config, env, clock: systemClock(), random: () => 0, logger: recordingLogger() });
  return Object.assign(client, { [Symbol.dispose]: () => client.close() });
}

async function upload(env: Record<string, string>): Promise<string> {
  using client = clientFor(env);
  const result = await client.upload(() => "{}");
  return "problem" in result ? `${result.status}: ${result.problem.message}. ${result.problem.remedy}` : result.status;
}

const RECEIPT = { staleRepeats: [], tickets: [], clockOffsetMs: 0 };

test("an upload carries the manager's token only to a server with Typha's identity", async (t) => {
  const directory = tempDirectory();
  const file = (name: string, content: string): string => {
    writeFileSync(join(directory, name), content);
    return join(directory, name);
  };
  const authority = new CertificateAuthority();
  const [own, client] = [authority.issue({ commonName: "typha" }), authority.issue({ commonName: "agent" })];
  const tokens: unknown[] = [];
  let status = 200;
  let body = JSON.stringify(RECEIPT);
  const server = createServer({ ...own, requestCert: true }, (request, response) => {
    tokens.push(request.headers.authorization);
    response.writeHead(status).end(body);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const env = {
    FELIX_MANAGERADDR: address,
    FELIX_MANAGERTOKENFILE: file("manager", "for-manager\n"),
    FELIX_TYPHATOKENFILE: file("typha", "for-typha"),
    FELIX_TYPHACAFILE: client.caFile,
    FELIX_TYPHACERTFILE: client.certFile,
    FELIX_TYPHAKEYFILE: client.keyFile,
    FELIX_TYPHACN: "typha",
  };
  assert.equal(await upload(env), "stored");
  assert.match(await upload({ ...env, FELIX_TYPHACN: "typha2" }), /^retry: .*identity mismatch/);
  assert.deepEqual(tokens, ["Bearer for-manager"]);
  body = "";
  for (const [code, outcome] of [
    [200, /^retry: .*HTTP 200/],
    [204, /^retry: .*HTTP 204/],
    [400, /^refused/],
    [401, /^retry: .*HTTP 401.*ManagerTokenFile/],
    [503, /^retry: .*HTTP 503/],
  ] as const) {
    status = code;
    assert.match(await upload(env), outcome);
  }

  await t.test("uploads share a connection, and a manager that refuses the repeats gets whole flows", async () => {
    let connections = 0;
    server.on("secureConnection", () => connections++);
    using reused = clientFor(env);
    status = 409;
    assert.deepEqual(await reused.upload(() => "{}", true), { status: "stale", staleRepeats: [] });
    status = 200;
    body = JSON.stringify(RECEIPT);
    assert.deepEqual([await reused.upload(() => "{}"), connections], [{ status: "stored", receipt: RECEIPT }, 1]);
  });
});

test("an agent uploads only to a server with the manager's name, or with Typha's if it knows no other", async (t) => {
  const [typhaCa, managerCa, otherCa] = [
    new CertificateAuthority(),
    new CertificateAuthority(),
    new CertificateAuthority(),
  ];
  const client = typhaCa.issue({ commonName: "agent" });
  const env = {
    FELIX_MANAGERCAFILE: managerCa.issue({ commonName: "any" }).caFile,
    FELIX_TYPHACAFILE: client.caFile,
    FELIX_TYPHACERTFILE: client.certFile,
    FELIX_TYPHAKEYFILE: client.keyFile,
    FELIX_TYPHACN: "typha",
  };
  for (const [authority, commonName, outcome, managerCn = "manager"] of [
    [managerCa, "manager", /^stored/],
    [typhaCa, "manager", /^stored/],
    [typhaCa, "typha", /^retry: .*identity mismatch/],
    [typhaCa, "typha", /^stored/, ""],
    [typhaCa, "agent", /^retry: .*identity mismatch/, ""],
    [typhaCa, "agent", /^retry: .*identity mismatch/],
    [managerCa, "manager2", /^retry: .*identity mismatch/],
    [otherCa, "manager", /^retry: .*ManagerCAFile/],
  ] as const) {
    const server = createServer(authority.issue({ commonName }), (_, response) =>
      response.end(JSON.stringify(RECEIPT)),
    );
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close());
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    assert.match(await upload({ ...env, FELIX_MANAGERADDR: address, FELIX_MANAGERCN: managerCn }), outcome);
  }
});

test("a failure names the address and the port, and an invalid setting fails only the upload", async () => {
  assert.match(
    await upload({ FELIX_MANAGERADDR: "127.0.0.1:1" }),
    /^retry: .* at 127\.0\.0\.1:1: ECONNREFUSED.*firewalls/,
  );
  assert.match(await upload({ FELIX_TYPHAADDR: "127.0.57.1:5473" }), / at 127\.0\.57\.1:5474: /);
  assert.match(await upload({ FELIX_MANAGERADDR: "127.0.0.1:1", FELIX_MANAGERTOKENFILE: "/t" }), /Incomplete TLS/);
});

test("a closed connection suggests a restart first, and then TLS, which can look the same", async (t) => {
  const restarting = createTcpServer((socket) => socket.once("data", () => socket.resetAndDestroy()));
  const tlsOnly = createServer(new CertificateAuthority().issue({ commonName: "manager" }));
  for (const server of [restarting, tlsOnly]) {
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => server.close());
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    assert.match(await upload({ FELIX_MANAGERADDR: address }), /^retry: .*restarted.*TLS/);
  }
});
