import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import type { FleetView } from "@bulrush/proto/admin";
import { peerName } from "@bulrush/proto/flows";
import { waitFor } from "@bulrush/testkit";
import { fetchFlows } from "../../harness/endpoints.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { ADMIN_URL, WORK_DIR } from "../../harness/lab/layout.ts";
import { guardedResources } from "../../harness/lab/guarded-fixture.ts";
import { labTests } from "../../harness/lab/lab-test.ts";
import { closeSocket, openSocket, sendTo } from "../../harness/lab/posix.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { MANAGER_PORT } from "../../harness/manager.ts";
import { runningPod } from "../../harness/resources.ts";

const MANIFESTS = join(WORK_DIR, "manifests");
const DB = "10.65.1.10";
const REUSED = "10.65.2.20";

function pod(id: string, node: string, ip: string): Resource {
  const [namespace = "", name = ""] = id.split("/");
  return runningPod({ namespace, name, labels: { app: name }, node, ips: [ip] });
}

const RESOURCES = [
  ...guardedResources().filter(({ kind }) => kind === "Node"),
  ...["shop", "guest"].map((name) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } })),
  pod("shop/db", "host-a", DB),
  pod("shop/web", "host-a", "10.65.1.11"),
  pod("guest/scanner", "host-a", "10.65.1.12"),
];

labTests(import.meta.filename, () => {
  let lab: Lab;
  const apply = (...more: Resource[]): Promise<unknown> => {
    writeManifest(join(MANIFESTS, "world.json"), [...RESOURCES, ...more]);
    return lab.refresh();
  };
  before(async () => {
    writeManifest(join(MANIFESTS, "world.json"), RESOURCES);
    lab = await Lab.start({ workDir: WORK_DIR, manifestDir: MANIFESTS });
    await lab.refresh();
    await lab.startManager();
  });
  after(() => lab.stop());

  /** Sends one datagram to each of the database's ports from `first` to `last`. */
  function send(from: string, first: number, last = first): void {
    const socket = must(lab.network.pod(from), from).namespace.run(() => openSocket(4, "datagram"));
    const address = must(parseAddress(DB), DB);
    for (let port = first; port <= last; port++) assert.equal(sendTo(socket, Buffer.of(0), address, port), 0);
    closeSocket(socket);
  }

  /** Waits until both ends have recorded a flow to a port, other than the scan, and returns their names for its source. */
  async function sourcesOf(port: number): Promise<string[]> {
    let sources: string[] = [];
    const check = async (): Promise<void> => {
      const { flows } = await fetchFlows(MANAGER_PORT, { limit: 100_000 });
      sources = flows
        .filter((flow) => flow.port === port && flow.source.name !== "scanner")
        .map(({ source }) => peerName(source));
      assert.equal(sources.length, 2, sources.join());
    };
    await waitFor(`the flows to port ${port}`, check, { intervalMs: 500, diagnostics: () => lab.logs() });
    return sources;
  }

  test("a reused address never gets the name of its other owner", async () => {
    // The first flow is still waiting for its names when the address changes hands.
    await apply(pod("shop/old", "host-b", REUSED));
    send("shop/old", 1001);
    await apply(pod("guest/new", "host-b", REUSED));
    send("guest/new", 1002);
    for (const [port, owner] of [
      [1001, "shop/old"],
      [1002, "guest/new"],
    ] as const) {
      // So close to the change, the far node may leave the address unnamed.
      const names = (await sourcesOf(port)).filter((name) => name.includes("/") && !name.startsWith("10."));
      assert.deepEqual(new Set(names), new Set([owner]));
    }
    send("guest/new", 1003);
    assert.deepEqual(await sourcesOf(1003), ["guest/new", "guest/new"]);
  });

  test("a scan of 65,535 ports evicts no flow of another namespace, even of the one that is scanned", async () => {
    send("shop/web", 2001);
    await sourcesOf(2001);
    send("guest/scanner", 1, 65_535);
    const isReported = async (): Promise<boolean> => {
      const { gaps } = await fetchFlows(MANAGER_PORT, { limit: 1 });
      return gaps.some(({ kind, namespace }) => ["over-limit", "flood"].includes(kind) && namespace === "guest");
    };
    await waitFor("the record reports the scan as a gap", isReported, { intervalMs: 500 });
    send("shop/web", 2002);
    for (const port of [2002, 2001]) assert.deepEqual(await sourcesOf(port), ["shop/web", "shop/web"]);
  });

  test("a blocked port is named, and the flows count once after the agent has restarted and the port opens", async () => {
    const nft = (rules: string) =>
      must(lab.network.host("host-a"), "host-a").namespace.run(() => execFileSync("nft", [rules]));
    nft("table inet block { chain c { type filter hook output priority 0; tcp dport 5474 drop; }; }");
    for (let i = 0; i < 3; i++) send("shop/web", 3001);
    const isNamed = async (): Promise<void> => {
      const { problems } = (await (await fetch(`${ADMIN_URL}/api/v1/fleet`)).json()) as FleetView;
      const texts = problems.map(({ severity, message }) => `${severity} ${message}`);
      assert.match(texts.join("\n"), /^warning Node host-a: Cannot upload flows .*:5474: .*timed out/m);
    };
    await waitFor("the fleet names the port", isNamed, { intervalMs: 1000, timeoutMs: 180_000 });
    assert.equal(await lab.agent("host-a").stop(), 0);
    nft("delete table inet block");
    lab.startAgent("host-a");
    await sourcesOf(3001);
    const { flows } = await fetchFlows(MANAGER_PORT, { workload: "shop/web" });
    assert.deepEqual(
      flows.flatMap(({ port, count }) => (port === 3001 ? count : [])),
      [3, 3],
    );
  });
});
