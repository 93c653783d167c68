import assert from "node:assert/strict";
import { connect } from "node:net";
import { test } from "node:test";
import { parseAddress } from "@bulrush/ip";
import { FaultProxy, waitFor } from "@bulrush/testkit";
import type { ClientView } from "@bulrush/proto/admin";
import { SYNC_PORT } from "../../harness/lab/cluster.ts";
import { FABRIC_ADDRESS } from "../../harness/lab/network.ts";
import { PROMPTLY, type World } from "./fixture.ts";

const PROXY_PORT = 5480;
const DUPLICATES = "bulrush_typha_duplicate_clients";

function host(world: World, name: string, address: string): void {
  const parsed = parseAddress(address);
  assert.ok(parsed !== undefined);
  world.session.cluster.network.addHost({ name, addresses: [parsed] });
}

function isInSync(client: ClientView | undefined): boolean {
  return client !== undefined && client.appliedSequence === client.serverSequence;
}

/** Lines of Typha's log that say that one node name is used twice. */
function reports(world: World): readonly Readonly<Record<string, unknown>>[] {
  return world.log("typha").filter(({ msg }) => msg === "Two clients use one node name");
}

/** Two agents with one name, and one agent that comes back. */
export function nameTests(world: () => World): void {
  void test("a second agent with the same name: both are served and both are named", async () => {
    const w = world();
    host(w, "host-d", "192.0.2.4");
    const [first] = await w.clients("host-b");
    assert.ok(first !== undefined);
    const second = w.session.cluster.startAgent("host-d", { FELIX_FELIXHOSTNAME: "host-b" });
    await waitFor(
      "both are served",
      async () => {
        const both = await w.clients("host-b");
        return both.length === 2 && both.every(isInSync);
      },
      PROMPTLY,
    );
    const both = await w.clients("host-b");
    assert.deepEqual(
      both.map(({ duplicate }) => duplicate),
      [true, true],
    );
    assert.equal(both[0]?.connectionId, first.connectionId);
    const peers = both.map(({ peer }) => peer);
    assert.match(peers.join(), /^192\.0\.2\.2:\d+,192\.0\.2\.4:\d+$/);
    assert.equal(reports(w).length, 1);
    const { level, hostname, peer, otherPeers } = reports(w)[0] ?? {};
    assert.deepEqual([level, hostname, peer, otherPeers], ["warn", "host-b", peers[1], [peers[0]]]);
    assert.equal(await w.metric(DUPLICATES), 1);
    assert.deepEqual((await w.clients("host-a"))[0]?.duplicate, false);
    await w.goodEdit("with two agents of one name");
    w.checkTraffic("two agents of one name");

    await second.stop();
    await waitFor(
      "one is left, and is no duplicate",
      async () => {
        const left = await w.clients("host-b");
        return left.length === 1 && left[0]?.duplicate === false && (await w.metric(DUPLICATES)) === 0;
      },
      PROMPTLY,
    );
  });

  void test("an agent that comes back beside its own half-open stream is no second agent", async () => {
    const w = world();
    const proxy = await FaultProxy.start(SYNC_PORT, {
      listenHost: FABRIC_ADDRESS,
      listenPort: PROXY_PORT,
      dial: (port) => connect(port, FABRIC_ADDRESS),
    });
    try {
      host(w, "host-e", "192.0.2.5");
      const agent = w.session.cluster.startAgent("host-e", { FELIX_TYPHAADDR: `${FABRIC_ADDRESS}:${PROXY_PORT}` });
      await waitFor("the agent is in sync", async () => isInSync((await w.clients("host-e"))[0]), PROMPTLY);
      const before = reports(w).length;
      for (let round = 1; round <= 2; round++) {
        const [old] = await w.clients("host-e");
        proxy.dropClients();
        await waitFor(
          "the agent is back on another connection",
          async () => {
            const [now, ...more] = await w.clients("host-e");
            return more.length === 0 && isInSync(now) && now?.connectionId !== old?.connectionId;
          },
          PROMPTLY,
        );
        const [now] = await w.clients("host-e");
        assert.deepEqual([now?.clientId, now?.duplicate], [old?.clientId, false]);
        await waitFor(
          "the half-open stream is ended, and the log says why",
          () =>
            w
              .log("typha")
              .some(
                ({ msg, connection, reason }) =>
                  msg === "Goodbye to client" &&
                  connection === old?.connectionId &&
                  /same client has connected again/.test(String(reason)),
              ),
          PROMPTLY,
        );
      }
      assert.equal(reports(w).length, before);
      assert.equal(await w.metric(DUPLICATES), 0);
      await waitFor("no half-open stream is left", () => proxy.serverConnections === 1, PROMPTLY);
      await agent.stop();
    } finally {
      proxy.close();
    }
  });
}
