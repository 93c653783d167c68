import assert from "node:assert/strict";
import { on } from "node:events";
import { mkdtempSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { loadFelixConfig } from "@bulrush/config";
import { type AddressChange, decodeClientMessage, type Hello } from "@bulrush/proto";
import { ScriptedServer } from "@bulrush/sync-client/testing";
import { recordingLogger, tempDirectory, waitFor } from "@bulrush/testkit";
import { chooseSource } from "./choose-source.ts";
import { restartableSource } from "./restartable-source.ts";

const root = tempDirectory();

/**
 * Runs a source that receives one address change at `seenAtMs`, applies it if `isApplied`, gets a ping, and restarts.
 * Returns the hellos before and after the restart.
 */
async function run(
  settings: Record<string, string>,
  seenAtMs: number,
  isApplied = true,
  pingAtMs = 0,
): Promise<Hello[]> {
  const server = await ScriptedServer.start();
  const env = { FELIX_TYPHAADDR: `127.0.0.1:${server.address.port}`, FELIX_FELIXHOSTNAME: "h", ...settings };
  const config = loadFelixConfig({ env, fileName: "f" }).values;
  const received: AddressChange[] = [];
  let delivered = 0;
  const source = restartableSource(
    chooseSource({ config, env, clock: systemClock(), random: () => 0, logger: recordingLogger() }),
    {
      onUpdates() {},
      onStatusUpdated() {},
      onAddressChanges: (changes) => void received.push(...changes),
      onSequence(sequence) {
        delivered = sequence;
        if (isApplied) source.ack(sequence);
      },
    },
  );
  try {
    source.setStaticNamespaces?.(["kube-system"]);
    await source.start();
    const peer = await server.accept();
    const hello = await peer.next("hello");
    const addresses = [{ address: "10.0.0.1", isOwned: false, releasedBy: "n" }];
    const names = { epoch: "e", connectionId: "c", serverName: "t", syncer: "felix" } as const;
    peer.send(
      { type: "welcome", ...names, version: hello.version, sequence: 1, pingIntervalMs: 60_000 },
      { type: "snapshot-end", sequence: 1, count: 0 },
      { type: "status", sequence: 1, status: "in-sync" },
      { type: "delta", fromSequence: 1, sequence: 2, kvs: [], seenAtMs, addresses },
    );
    await waitFor(() => delivered === 2);
    assert.deepEqual(received, addresses);
    peer.send({ type: "ping", sequence: 2, sentAtMs: pingAtMs, upstreamAgeMs: 0 });
    for await (const [frame] of on(peer.websocket, "message")) if (decodeClientMessage(frame).type === "pong") break;
    await source.restart(() => Promise.resolve());
    return [hello, await (await server.accept()).next("hello")];
  } finally {
    await source.stop();
    await server.close();
  }
}

test("asks for the address changes after the last applied one, by Typha's clock, across restarts", async () => {
  const settings = { FELIX_STATEDIR: mkdtempSync(join(root, "d")) };
  const hellos = [...(await run(settings, 5000)), ...(await run(settings, 9000, false))];
  assert.deepEqual(
    hellos.map(({ addressesSinceMs }) => addressesSinceMs),
    [undefined, 5000, 5000, 5000],
  );
  for (const { scope } of hellos) assert.deepEqual(scope, { allPeers: false, namespaces: ["kube-system"] });
});

test("a shadow agent with RouteSource=WorkloadIPs asks for all peers, and writes no file", async () => {
  const directory = mkdtempSync(join(root, "d"));
  const [hello] = await run(
    { FELIX_STATEDIR: directory, FELIX_SHADOWMODE: "true", FELIX_ROUTESOURCE: "WorkloadIPs" },
    5000,
  );
  assert.deepEqual([hello?.scope?.allPeers, readdirSync(directory)], [true, []]);
});

test("saves the time of the last ping when it stops in a quiet cluster, unless a change is unapplied", async () => {
  const settings = { FELIX_STATEDIR: mkdtempSync(join(root, "d")) };
  const hellos = [...(await run(settings, 5000, true, 600_000)), ...(await run(settings, 700_000, false, 800_000))];
  assert.deepEqual(
    hellos.map(({ addressesSinceMs }) => addressesSinceMs),
    [undefined, 600_000, 600_000, 600_000],
  );
});
