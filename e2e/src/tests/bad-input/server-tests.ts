import assert from "node:assert/strict";
import { test } from "node:test";
import { loadManifests } from "@bulrush/datastore/manifests";
import { convertResources } from "@bulrush/convert";
import type { KV } from "@bulrush/proto";
import { CertificateAuthority, waitFor } from "@bulrush/testkit";
import { SYNC_PORT } from "../../harness/lab/layout.ts";
import { FABRIC_ADDRESS } from "../../harness/lab/network.ts";
import { SERVER_NAME } from "../../harness/tls.ts";
import { type BadServer, badServers } from "./bad-servers.ts";
import { FakeServer } from "./fake-server.ts";
import type { BadInputFixture } from "./fixture.ts";

const FIRST_PORT = 6001;
const OTHER_PORT = 5474;
const HOSTS = ["host-a", "host-b", "host-c"] as const;

/** Converts the manifests to the key-value pairs that the agents currently have. */
async function currentKVs(fixture: BadInputFixture): Promise<KV[]> {
  const { resources } = await loadManifests(fixture.manifestDir);
  return convertResources(resources).updates.map(({ path, value }) => ({
    path,
    value,
    revision: "1",
    updateType: "new",
  }));
}

interface ConnectionError {
  readonly code: string;
  readonly message: string;
}

/** Agent log messages for a connection failure before and after the welcome message. */
const FAILURE_MESSAGES: readonly unknown[] = ["Failed to connect to sync server", "Lost connection to sync server"];

/** Returns the first connection error that an agent logged for the server on `port`. */
function findConnectionError(fixture: BadInputFixture, host: string, port: number): ConnectionError | undefined {
  const line = fixture
    .log(`agent-${host}`)
    .find(({ msg, server }) => FAILURE_MESSAGES.includes(msg) && server === `${FABRIC_ADDRESS}:${port}`);
  return line?.["error"] as ConnectionError | undefined;
}

/** Registers tests that replace Typha with misbehaving servers. */
export function serverTests(getFixture: () => BadInputFixture): void {
  let servers: readonly BadServer[] = [];
  const portOf = (index: number): number => FIRST_PORT + index;
  const hostOf = (index: number): (typeof HOSTS)[number] => HOSTS[index % HOSTS.length] ?? "host-a";

  void test("agents keep their rulesets and fail over to another Typha when servers misbehave", async () => {
    const fixture = getFixture();
    const lab = fixture.lab;
    const validIdentity = lab.tls.server;
    const certificates = {
      wrongName: lab.tls.authority.issue({ commonName: "impostor" }),
      otherAuthority: new CertificateAuthority("Untrusted CA").issue({ commonName: SERVER_NAME }),
    };
    servers = badServers(await currentKVs(fixture));
    const before = fixture.generations();
    const { caFile } = validIdentity;
    const fakes: FakeServer[] = [];
    await lab.typha.stop("SIGKILL");
    for (const [i, { certificate, behavior }] of servers.entries()) {
      const identity = certificate === undefined ? validIdentity : certificates[certificate];
      fakes.push(await FakeServer.start({ port: portOf(i), identity, caFile, behavior }));
    }
    // The server on Typha's usual port redirects each agent first to its assigned bad servers, then to the real Typha.
    const redirected = new Set<string>();
    const reason = "Try another server";
    fakes.push(
      await FakeServer.start({
        port: SYNC_PORT,
        identity: validIdentity,
        caFile,
        behavior: {
          stage: "hello",
          act(connection) {
            const { hostname } = connection.hello;
            const assignedPorts = servers.flatMap((_, i) => (hostOf(i) === hostname ? [portOf(i)] : []));
            const ports = redirected.has(hostname) ? [OTHER_PORT] : assignedPorts;
            redirected.add(hostname);
            const peers = ports.map((port) => `${FABRIC_ADDRESS}:${port}`);
            connection.send({ type: "reject", code: "shutting-down", reason, retryAfterMs: 0, peers }).end();
          },
        },
      }),
    );
    try {
      lab.startTypha({ TYPHA_SERVERPORT: String(OTHER_PORT) });
      await waitFor(
        "each agent has tried its bad servers and synced with another Typha",
        async () => {
          const clients = await fixture.clients().catch(() => []);
          return HOSTS.every((host) =>
            clients.some((client) => client.hostname === host && client.appliedSequence === client.serverSequence),
          );
        },
        { timeoutMs: 60_000, diagnostics: () => HOSTS.map((host) => lab.agent(host).logTail(8)).join("\n") },
      );
    } finally {
      for (const fake of fakes) await fake.close();
    }
    fixture.checkTraffic("bad servers");
    assert.equal(fixture.generations(), before);
    for (const host of HOSTS) assert.ok(lab.agent(host).isRunning, `The agent on ${host} has exited`);
    await fixture.applyValidEdit("after bad servers");
    fixture.checkTraffic("after bad servers");
  });

  // Test titles are needed before the fixture starts, so build the cases without datastore contents.
  for (const [i, { name, code, reason }] of badServers([]).entries()) {
    void test(`the agent logs ${code} for ${name}`, () => {
      const error = findConnectionError(getFixture(), hostOf(i), portOf(i));
      assert.equal(error?.code, code, error?.message ?? "The agent logged no error for this server");
      assert.match(error.message, reason ?? /./);
    });
  }

  void test("the agent logs invalid policy values and enforces their fallbacks", () => {
    const host = hostOf(servers.findIndex(({ name }) => name === "invalid policy values"));
    const invalid = getFixture()
      .log(`agent-${host}`)
      .filter(({ msg }) => msg === "Invalid update");
    for (const path of ["edge/gate", "world/friends-only", "edits/toggle", "tier/default/metadata"]) {
      const line = invalid.find((candidate) => String(candidate["path"]).endsWith(path));
      assert.equal(line?.["outcome"], "fallback", `${path}: ${JSON.stringify(invalid)}`);
    }
  });
}
