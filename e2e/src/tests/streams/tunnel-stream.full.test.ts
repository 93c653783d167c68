/** Checks that a real agent allocates its tunnel address from the `tunnel-ip-allocation` stream of a real Typha. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { must } from "@bulrush/base";
import { loadManifests } from "@bulrush/datastore/manifests";
import { parseAddress } from "@bulrush/ip";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { fetchClients } from "../../harness/endpoints.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { ADMIN_PORT, ADMIN_URL, WORK_DIR } from "../../harness/lab/layout.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { CTL } from "../../harness/paths.ts";
import { calico } from "../../harness/resources.ts";

labTests(import.meta.filename, () => {
  test("only an agent that allocates tunnel addresses opens the stream, and it also allocates without Typha", async (t) => {
    const manifestDir = join(WORK_DIR, "manifests");
    mkdirSync(manifestDir, { recursive: true });
    const cluster = await Lab.create({ workDir: WORK_DIR, manifestDir });
    t.after(() => cluster.stop());
    for (const [i, name] of ["on", "off"].entries()) {
      const address = `192.0.2.${i + 1}`;
      cluster.network.addHost({ name, addresses: [must(parseAddress(address), address)] });
      const node = calico("Node", name, { bgp: { ipv4Address: `${address}/24` } });
      writeManifest(join(manifestDir, `${name}.json`), [node]);
    }
    const until = (description: string, check: () => Promise<void>) =>
      waitFor(description, check, { timeoutMs: 120_000, diagnostics: () => cluster.logs() });
    const setPool = (prefix: string): void =>
      writeManifest(join(manifestDir, "pool.json"), [
        calico("IPPool", "p", { cidr: `${prefix}0.0/24`, vxlanMode: "Always" }),
      ]);
    const addressIsIn = (prefix: string) =>
      until(`the tunnel address is in ${prefix}`, async () => {
        const { resources } = await loadManifests(manifestDir);
        const nodes = resources.filter(({ resource }) => resource.kind === "Node");
        assert.ok(JSON.stringify(nodes).includes(`"ipv4VXLANTunnelAddr":"${prefix}`));
      });
    const allocating = { FELIX_TUNNELADDRESSES: "Enabled", DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: manifestDir };

    cluster.startTypha();
    cluster.startAgent("on", allocating);
    cluster.startAgent("off");
    await until("all streams are acknowledged, and none is a duplicate", async () => {
      const clients = await fetchClients(ADMIN_PORT);
      assert.ok(clients.every(({ duplicate, appliedSequence }) => !duplicate && appliedSequence !== null));
      assert.deepEqual(clients.map(({ hostname, syncer }) => `${hostname} ${syncer}`).sort(), [
        "off felix",
        "on felix",
        "on tunnel-ip-allocation",
      ]);
    });
    const wait = [
      "--conditions=bulrush-source",
      CTL,
      "wait",
      "-f",
      manifestDir,
      "--admin",
      ADMIN_URL,
      "--timeout",
      "120",
    ];
    assert.match((await execa(process.execPath, wait)).stdout, /\b2 (?:of 2 )?(?:nodes|agents)/);

    for (const prefix of ["10.7.", "10.8."]) {
      setPool(prefix);
      await addressIsIn(prefix);
    }

    await cluster.agent("on").stop();
    await cluster.typha.stop();
    setPool("10.9.");
    cluster.startAgent("on", allocating);
    await addressIsIn("10.9.");
  });
});
