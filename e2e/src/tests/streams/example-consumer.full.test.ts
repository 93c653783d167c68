/** Runs the example in docs/design/protocol.md against a real Typha, and checks the page's table of keys. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test, type TestContext } from "node:test";
import { must, systemClock } from "@bulrush/base";
import { openDatastore } from "@bulrush/datastore";
import type { Resource } from "@bulrush/model";
import { startTestClient } from "@bulrush/sync-client/testing";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { startTestTypha } from "@bulrush/typha/testing";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { calico } from "../../harness/resources.ts";

const PAGE = readFileSync(join(REPOSITORY, "docs/design/protocol.md"), "utf8");
const PEER = { peerIP: "192.0.2.9", asNumber: 64512 };
const REQUEST = { node: "x", classes: ["BGP"], updatePeriodSeconds: 10 };

async function startTypha(t: TestContext, resources: readonly Resource[]) {
  const directory = tempDirectory();
  const write = (contents: readonly Resource[]): void => writeManifest(join(directory, "all.json"), contents);
  write(resources);
  const clock = systemClock({ keepAlive: true });
  const { typha, port } = await startTestTypha({
    openDatastore: () => openDatastore({ type: "file", directory }, { clock }),
  });
  t.after(() => typha.stop());
  return { port, write };
}

for (const [stream, kind, spec, changed] of [
  ["bgp", "BGPPeer", PEER, { ...PEER, asNumber: 64513 }],
  ["node-status", "CalicoNodeStatus", REQUEST, { ...REQUEST, node: "y" }],
] as const) {
  test(`the example consumer prints the ${stream} stream and follows its changes`, async (t) => {
    const { port, write } = await startTypha(t, [
      calico("BGPPeer", "x", PEER),
      calico("CalicoNodeStatus", "x", REQUEST),
    ]);
    const args = ["--conditions=bulrush-source", "--input-type=module-typescript", "-", `127.0.0.1:${port}`, stream];
    const cwd = join(REPOSITORY, "packages/sync-client");
    const child = spawn(process.execPath, args, { cwd, stdio: ["pipe", "pipe", "inherit"] });
    t.after(() => void child.kill());
    child.stdin.end(must(/^```ts\n([\s\S]*?)^```$/m.exec(PAGE)?.[1], "the example"));
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    const next = async (): Promise<unknown> => JSON.parse(String((await lines.next()).value));

    assert.deepEqual(await next(), { [`${kind}/x`]: spec });
    write([calico(kind, "x", changed)]);
    assert.deepEqual(await next(), { [`${kind}/x`]: changed });
    write([]);
    assert.deepEqual(await next(), {});
  });
}

test("each stream has exactly the documented keys", async (t) => {
  const { port } = await startTypha(t, [
    calico("IPPool", "x", { cidr: "10.65.0.0/16" }),
    calico("Node", "x", {}),
    calico("BGPConfiguration", "default", { serviceClusterIPs: [{ cidr: "10.96.0.1/32" }] }),
    { apiVersion: "v1", kind: "Service", metadata: { name: "x" }, spec: { clusterIP: "10.96.0.1" } },
    calico("BGPPeer", "x", PEER),
    calico("BGPFilter", "x", {}),
    calico("BlockAffinity", "x-10-65-0-0-16", { node: "x", cidr: "10.65.0.0/16", state: "confirmed" }),
    calico("CalicoNodeStatus", "x", REQUEST),
    calico("Tier", "x", { order: 1 }),
  ]);
  const section = must(/^### The other streams\n([^]*?)^#/m.exec(PAGE)?.[1], "the table of keys");
  const rows = [...section.matchAll(/^\| `((?:V3)?\/[^`]+)`[^|]*\|([^|]+)\|/gm)];
  for (const syncer of ["bgp", "tunnel-ip-allocation", "node-status"] as const) {
    const paths: string[] = [];
    const client = startTestClient(
      { servers: [{ host: "127.0.0.1", port }], syncer },
      { onUpdates: (updates) => void paths.push(...updates.map(({ path }) => path.replace(/default$/, "x"))) },
    );
    t.after(() => client.stop());
    await waitFor(`${syncer} is in sync`, () => client.state().status === "in-sync");
    const documented = rows
      .filter(([, , streams]) => streams?.includes(`\`${syncer}\``))
      .map(([, path = ""]) =>
        path
          .replace("V3", "/calico/resources/v3/projectcalico.org")
          .replace(/NAME|NODE/, "x")
          .replace("ADDRESS", "10.96.0.1")
          .replace("CIDR", "10.65.0.0-16"),
      );
    assert.deepEqual(paths.sort(), documented.sort(), syncer);
  }
});
