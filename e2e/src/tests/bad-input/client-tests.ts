import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAddress } from "@bulrush/ip";
import { CertificateAuthority, waitFor } from "@bulrush/testkit";
import { BAD_CLIENTS, type BadClient, type Identities } from "./bad-clients.ts";
import type { RawClient } from "./raw-client.ts";
import { WAIT_OPTIONS, type BadInputFixture } from "./fixture.ts";

function issueIdentities(fixture: BadInputFixture): Identities {
  const { authority } = fixture.lab.tls;
  const other = new CertificateAuthority("Untrusted CA");
  const commonName = "typha-client";
  return {
    valid: authority.issue({ commonName }),
    wrongName: authority.issue({ commonName: "impostor" }),
    otherAuthority: other.issue({ commonName }),
    expired: authority.issue({ commonName, isExpired: true }),
  };
}

/** Returns the last reject or goodbye message that the client received, or else the HTTP status line. */
function lastResponse(client: RawClient): string {
  const last = client.messages.findLast(({ type }) => type === "reject" || type === "goodbye");
  return last !== undefined && "code" in last ? `${last.type} ${last.code}: ${last.reason}` : client.statusLine;
}

async function assertRejected(fixture: BadInputFixture, identities: Identities, badClient: BadClient): Promise<void> {
  const client = await badClient.connect(identities);
  const { name } = client;
  let isClosed = false;
  void client.closed.then(() => (isClosed = true));
  await waitFor(`${badClient.name}: disconnected`, () => isClosed, WAIT_OPTIONS);
  await waitFor(
    `${badClient.name}: logged with the peer ${name} and the code ${badClient.code}`,
    () =>
      fixture.log("typha").some((line) => {
        const matchesClient = line["peer"] === name && line["code"] === badClient.code && line["level"] === "warn";
        return matchesClient && (badClient.reason?.test(String(line["reason"])) ?? true);
      }),
    WAIT_OPTIONS,
  );
  if (badClient.response !== undefined) assert.match(lastResponse(client), badClient.response, badClient.name);
}

/** Registers tests that connect all misbehaving clients to Typha concurrently and check that agents are unaffected. */
export function clientTests(getFixture: () => BadInputFixture): void {
  let streams: readonly string[] = [];
  let results: Promise<readonly PromiseSettledResult<void>[]>;

  void test("existing streams continue and a new agent syncs while bad clients are connected", async () => {
    const fixture = getFixture();
    streams = (await fixture.clients()).map(({ connectionId }) => connectionId);
    const identities = issueIdentities(fixture);
    results = Promise.allSettled(BAD_CLIENTS.map((badClient) => assertRejected(fixture, identities, badClient)));
    const address = parseAddress("192.0.2.3");
    assert.ok(address !== undefined);
    fixture.lab.network.addHost({ name: "host-c", addresses: [address] });
    fixture.lab.startAgent("host-c");
    for (let i = 0; i < 3; i++) await fixture.applyValidEdit("while bad clients are connected");
    await waitFor(
      "a new agent is in sync",
      async () => {
        const [client] = await fixture.clients("host-c");
        return client !== undefined && client.appliedSequence === client.serverSequence;
      },
      WAIT_OPTIONS,
    );
    fixture.checkTraffic("bad clients");
  });

  for (const [i, { name, code }] of BAD_CLIENTS.entries()) {
    void test(`rejects a client with ${code} for ${name}`, async () => {
      const result = (await results)[i];
      if (result?.status !== "fulfilled") throw result?.reason;
    });
  }

  void test("bad clients disturb no stream, leak no connection and are counted in metrics", async () => {
    const fixture = getFixture();
    const after = (await fixture.clients()).filter(({ hostname }) => hostname !== "host-c");
    assert.deepEqual(
      after.map(({ connectionId }) => connectionId),
      streams,
    );
    await waitFor(
      "all rejected connections are closed",
      async () => (await fixture.metric("typha_connections_active")) === 4,
      WAIT_OPTIONS,
    );
    const expectedCounts = new Map<string, number>();
    for (const { code, response } of BAD_CLIENTS) {
      const name = response?.source.startsWith("^goodbye") === true ? "goodbyes" : "connections_rejected";
      expectedCounts.set(
        `bulrush_typha_${name}{code="${code}"}`,
        (expectedCounts.get(`bulrush_typha_${name}{code="${code}"}`) ?? 0) + 1,
      );
    }
    for (const [name, count] of expectedCounts) assert.equal(await fixture.metric(name), count, name);
    assert.equal((await fixture.status()).ready, true);
  });
}
