import assert from "node:assert/strict";
import { on } from "node:events";
import { mkdtempSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { systemClock } from "@bulrush/base";
import { loadFelixConfig } from "@bulrush/config";
import { type AddressNotice, decodeClientMessage, type Hello, type KindPosition } from "@bulrush/proto";
import { ScriptedServer } from "@bulrush/sync-client/testing";
import { recordingLogger, tempDirectory, waitFor } from "@bulrush/testkit";
import { chooseSource } from "./choose-source.ts";
import { restartableSource } from "./restartable-source.ts";

const root = tempDirectory();

const positionAt = (revision: number): KindPosition[] => [{ kind: "WorkloadEndpoint", revision: [revision] }];

/**
 * Runs a source that was restored at revision 5, receives an address notice and the revision 9,
 * and restarts. Returns the hellos before and after the restart, and the position to save.
 */
async function run(
  settings: Record<string, string>,
): Promise<{ hellos: Hello[]; saved: readonly KindPosition[] | undefined }> {
  const server = await ScriptedServer.start();
  const env = { FELIX_TYPHAADDR: `127.0.0.1:${server.address.port}`, FELIX_FELIXHOSTNAME: "h", ...settings };
  const config = loadFelixConfig({ env, fileName: "f" }).values;
  const received: AddressNotice[] = [];
  let delivered = 0;
  const source = restartableSource(
    chooseSource({ config, env, clock: systemClock(), random: () => 0, logger: recordingLogger() }),
    {
      onUpdates() {},
      onStatusUpdated() {},
      onSequence(sequence) {
        delivered = sequence;
        source.ack(sequence);
      },
    },
    { onAddressNotices: (notices) => void received.push(...notices) },
  );
  try {
    source.setStaticNamespaces?.(["kube-system"]);
    await source.start({ updates: [], position: positionAt(5) });
    const peer = await server.accept();
    const hello = await peer.next("hello");
    const addresses = [{ address: "10.0.0.1", isOwned: false, releasedBy: "n" }];
    const names = { epoch: "e", connectionId: "c", serverName: "t", syncer: "felix" } as const;
    peer.send(
      { type: "welcome", ...names, version: hello.version, sequence: 1, pingIntervalMs: 60_000 },
      { type: "snapshot-end", sequence: 1, count: 0 },
      { type: "status", sequence: 1, status: "in-sync" },
      { type: "delta", fromSequence: 1, sequence: 2, kvs: [], seenAtMs: 1, addresses },
      ...positionAt(9).map((position) => ({ type: "position", position }) as const),
    );
    await waitFor(() => delivered === 2);
    assert.deepEqual(received, addresses);
    peer.send({ type: "ping", sentAtMs: 1 });
    for await (const [frame] of on(peer.websocket, "message")) if (decodeClientMessage(frame).type === "pong") break;
    const saved = source.position?.();
    await source.restart(() => Promise.resolve());
    return { hellos: [hello, await (await server.accept()).next("hello")], saved };
  } finally {
    await source.stop();
    await server.close();
  }
}

test("a source saves its last position, and keeps it across a restart", async () => {
  const { hellos, saved } = await run({ FELIX_STATEDIR: mkdtempSync(join(root, "d")) });
  assert.deepEqual([...hellos.map(({ position }) => position), saved], [5, 9, 9].map(positionAt));
  for (const { scope } of hellos) assert.deepEqual(scope, { allPeers: false, namespaces: ["kube-system"] });
});

test("a shadow agent with RouteSource=WorkloadIPs asks for all peers, and writes no file", async () => {
  const directory = mkdtempSync(join(root, "d"));
  const { hellos } = await run({
    FELIX_STATEDIR: directory,
    FELIX_SHADOWMODE: "true",
    FELIX_ROUTESOURCE: "WorkloadIPs",
  });
  assert.deepEqual([hellos[0]?.scope?.allPeers, readdirSync(directory)], [true, []]);
});
