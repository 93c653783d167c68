import assert from "node:assert/strict";
import { connect } from "node:net";
import { test } from "node:test";
import { parseAddress } from "@bulrush/ip";
import { FaultProxy, waitFor } from "@bulrush/testkit";
import type { ClientView } from "@bulrush/proto/admin";
import { SYNC_PORT } from "../../harness/lab/layout.ts";
import { FABRIC_ADDRESS } from "../../harness/lab/network.ts";
import { WAIT_OPTIONS, type BadInputFixture } from "./fixture.ts";

const PROXY_PORT = 5480;
const DUPLICATES = "bulrush_typha_duplicate_clients";

function addHost(fixture: BadInputFixture, name: string, address: string): void {
  const parsed = parseAddress(address);
  assert.ok(parsed !== undefined);
  fixture.lab.network.addHost({ name, addresses: [parsed] });
}

function isInSync(client: ClientView | undefined): boolean {
  return client !== undefined && client.appliedSequence === client.serverSequence;
}

/** Returns Typha's log lines about duplicate node names. */
function duplicateWarnings(fixture: BadInputFixture): readonly Readonly<Record<string, unknown>>[] {
  return fixture.log("typha").filter(({ msg }) => msg === "Multiple clients use the same node name");
}

/** Registers tests for duplicate node name detection, including an agent that reconnects. */
export function nameTests(getFixture: () => BadInputFixture): void {
  void test("serves and reports both agents when two use the same node name", async () => {
    const fixture = getFixture();
    addHost(fixture, "host-d", "192.0.2.4");
    const [first] = await fixture.clients("host-b");
    assert.ok(first !== undefined);
    const second = fixture.lab.startAgent("host-d", { FELIX_FELIXHOSTNAME: "host-b" });
    await waitFor(
      "both agents are in sync",
      async () => {
        const clients = await fixture.clients("host-b");
        return clients.length === 2 && clients.every(isInSync);
      },
      WAIT_OPTIONS,
    );
    const duplicates = await fixture.clients("host-b");
    assert.deepEqual(
      duplicates.map(({ duplicate }) => duplicate),
      [true, true],
    );
    assert.equal(duplicates[0]?.connectionId, first.connectionId);
    const peers = duplicates.map(({ peer }) => peer);
    assert.match(peers.join(), /^192\.0\.2\.2:\d+,192\.0\.2\.4:\d+$/);
    assert.equal(duplicateWarnings(fixture).length, 1);
    const { level, hostname, peer, otherPeers } = duplicateWarnings(fixture)[0] ?? {};
    assert.deepEqual([level, hostname, peer, otherPeers], ["warn", "host-b", peers[1], [peers[0]]]);
    assert.equal(await fixture.metric(DUPLICATES), 1);
    assert.deepEqual((await fixture.clients("host-a"))[0]?.duplicate, false);
    await fixture.applyValidEdit("with a duplicate node name");
    fixture.checkTraffic("a duplicate node name");

    await second.stop();
    await waitFor(
      "the remaining agent is no longer marked as a duplicate",
      async () => {
        const remaining = await fixture.clients("host-b");
        return remaining.length === 1 && remaining[0]?.duplicate === false && (await fixture.metric(DUPLICATES)) === 0;
      },
      WAIT_OPTIONS,
    );
  });

  void test("does not report a duplicate when an agent reconnects while its old stream is half-open", async () => {
    const fixture = getFixture();
    const proxy = await FaultProxy.start(SYNC_PORT, {
      listenHost: FABRIC_ADDRESS,
      listenPort: PROXY_PORT,
      dial: (port) => connect(port, FABRIC_ADDRESS),
    });
    try {
      addHost(fixture, "host-e", "192.0.2.5");
      const agent = fixture.lab.startAgent("host-e", {
        FELIX_TYPHAADDR: `${FABRIC_ADDRESS}:${PROXY_PORT}`,
      });
      await waitFor("the agent is in sync", async () => isInSync((await fixture.clients("host-e"))[0]), WAIT_OPTIONS);
      const before = duplicateWarnings(fixture).length;
      for (let round = 1; round <= 2; round++) {
        const [previous] = await fixture.clients("host-e");
        proxy.dropClients();
        await waitFor(
          "the agent has reconnected",
          async () => {
            const [current, ...others] = await fixture.clients("host-e");
            return others.length === 0 && isInSync(current) && current?.connectionId !== previous?.connectionId;
          },
          WAIT_OPTIONS,
        );
        const [reconnected] = await fixture.clients("host-e");
        assert.deepEqual([reconnected?.clientId, reconnected?.duplicate], [previous?.clientId, false]);
        await waitFor(
          "Typha closes the half-open stream and logs the reason",
          () =>
            fixture
              .log("typha")
              .some(
                ({ msg, connection, reason }) =>
                  msg === "Disconnecting client" &&
                  connection === previous?.connectionId &&
                  /same client has connected again/.test(String(reason)),
              ),
          WAIT_OPTIONS,
        );
      }
      assert.equal(duplicateWarnings(fixture).length, before);
      assert.equal(await fixture.metric(DUPLICATES), 0);
      await waitFor("no half-open stream is left", () => proxy.serverConnections === 1, WAIT_OPTIONS);
      await agent.stop();
    } finally {
      proxy.close();
    }
  });
}
