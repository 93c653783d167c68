import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { must } from "@bulrush/base";
import { ScopeIndex } from "@bulrush/calc";
import { loadFelixConfig } from "@bulrush/config";
import { dataplaneConfig } from "@bulrush/dataplane";
import { CALICO_V3, parseKey, type Update } from "@bulrush/model";
import type { ToDataplane } from "@bulrush/proto";
import { silentLogger } from "@bulrush/runtime";
import { tempDirectory, waitFor } from "@bulrush/testkit";
import { agentRig, readyFlag, update } from "../testing/agent-rig.ts";
import { type AdminSocketOptions, serveAdminSocket } from "./admin-socket.ts";
import { graphReply } from "./graph-stream.ts";

const directory = tempDirectory();
const profile = (name: string, labelsToApply = {}): Update =>
  update(
    { type: "Resource", kind: "Profile", namespace: "", name },
    { apiVersion: CALICO_V3, kind: "Profile", metadata: { name }, spec: { labelsToApply } },
  );
const POLICY = { type: "Policy", kind: "NetworkPolicy", namespace: "shop", name: "db" } as const;
const CLUSTER = [
  readyFlag(),
  profile("kns.shop", { "pcns.team": "retail" }),
  profile("ksa.shop.db"),
  profile("kns.elsewhere"),
  update(POLICY, {
    namespace: "shop",
    tier: "default",
    selector: "projectcalico.org/namespace == 'shop'",
    types: ["ingress"],
    inbound_rules: [],
    outbound_rules: [],
  }),
  update(
    { type: "WorkloadEndpoint", hostname: "h", orchestrator: "k8s", workload: "shop/db", endpoint: "eth0" },
    {
      state: "active",
      name: "calidb",
      profile_ids: ["kns.shop", "ksa.shop.db"],
      ipv4_nets: ["10.0.0.1/32"],
      ipv6_nets: [],
      labels: new Map([["projectcalico.org/namespace", "shop"]]),
    },
  ),
];
const members = Array.from({ length: 50_000 }, (_, i) => `10.1.${i >> 8}.${i & 255}`);
const LARGE_SET: ToDataplane = { msg: "IPSetUpdate", id: "large", type: "IP", members };

/** Starts an agent with its scope of the cluster. */
async function start() {
  const index = new ScopeIndex();
  index.apply(CLUSTER.map((each) => ({ ...each, updateType: "new" })));
  const scope: Update[] = [];
  const subscription = index.subscribe("h", (part) => {
    for (const { path, value } of [part].flat())
      scope.push(update(must(parseKey(path), path), value as Update["value"]));
  });
  subscription.request({ allPeers: false, namespaces: [] });
  const rig = agentRig();
  await rig.sync(scope);
  await rig.clock.advance(100);
  const live = must(rig.agent.dataplane, "the dataplane");
  const request = () => graphReply(live, rig.clock, silentLogger);
  return { rig, live, request, open: () => request().body as Readable };
}

/** Returns a function that reads up to the next message of a type, and returns that message. */
function readerOf(input: Readable): (msg: string) => Promise<ToDataplane> {
  const lines = createInterface({ input })[Symbol.asyncIterator]();
  return async function next(msg): Promise<ToDataplane> {
    const message = JSON.parse((await lines.next()).value as string) as ToDataplane;
    return message.msg === msg ? message : next(msg);
  };
}

describe("graph stream", { timeout: 120_000 }, () => {
  it("gives the documented example the documented output, and frees its slot when it exits", async (t) => {
    const guide = readFileSync(new URL("../../../../docs/reference/policy-stream.md", import.meta.url), "utf8");
    const block = (language: string): string => must(guide.split(`\`\`\`${language}`)[1]?.split("```")[0], language);
    const [path, program] = [join(directory, "agent.sock"), join(directory, "watch-policy.mjs")];
    writeFileSync(program, block("js"));
    const { rig, live } = await start();
    const options: Partial<AdminSocketOptions> = { path, clock: rig.clock, logger: silentLogger, graph: () => live };
    t.after(serveAdminSocket(options as AdminSocketOptions));
    await waitFor(() => existsSync(path));
    const child = spawn(process.execPath, [program, path], { stdio: ["ignore", "pipe", "inherit"] });
    const output: string[] = [];
    for await (const line of createInterface({ input: child.stdout })) {
      if (output.at(-1) === "in sync") child.kill();
      output.push(line);
      if (line === "in sync") await rig.source.onUpdates([update(POLICY, undefined)]);
    }
    assert.deepEqual(output, block("text").trim().split(/\n */));
    await waitFor(() => live.changes.listenerCount("batch") === 0);
  });

  it("replays the state as of the request, followed by the changes since", async () => {
    const { live, open } = await start();
    await live.send([LARGE_SET]);
    const next = readerOf(open());
    const delta = { msg: "IPSetDeltaUpdate", id: "large", added_members: [], removed_members: ["10.1.9.9"] } as const;
    await live.send([delta, { msg: "DomainTargetsUpdate", targets: new Map([["10.0.0.9", undefined]]) }]);
    assert.deepEqual(await next("IPSetUpdate"), LARGE_SET);
    await next("InSync");
    assert.deepEqual(await next(delta.msg), delta);
    assert.partialDeepStrictEqual(await next("DomainTargetsUpdate"), { targets: { "10.0.0.9": null } });
  });

  it("encodes a large message over many turns of the event loop", async () => {
    const { live, open } = await start();
    await live.send([LARGE_SET]);
    let bytes = 0;
    open().on("data", (chunk: Buffer) => (bytes += chunk.length));
    for (let i = 0; i < 5; i++) await setImmediate();
    assert.ok(bytes > 0 && bytes < 100_000, `${bytes} bytes after five turns`);
  });

  it("drops a reader that falls behind, and keeps serving the dataplane and other readers", async () => {
    const { rig, live, open } = await start();
    const [slow, next] = [open(), readerOf(open())];
    for (let i = 0; i < 7; i++) {
      assert.equal(slow.destroyed, false);
      await live.send([LARGE_SET]);
      await next("IPSetUpdate");
    }
    assert.equal(slow.destroyed, true);
    assert.equal(rig.dataplane.sent.filter((each) => each === LARGE_SET).length, 7);
  });

  it("drops a reader that takes nothing for 30 s, but not one that has nothing to read", async () => {
    const { rig, live, open } = await start();
    await live.send([LARGE_SET]);
    const [stuck, idle] = [open(), open()];
    await readerOf(idle)("InSync");
    await rig.clock.advance(30_000);
    assert.deepEqual([stuck.destroyed, idle.destroyed], [true, false]);
  });

  it("refuses a fifth reader, and disconnects all when the graph is rebuilt", async () => {
    const { live, open, request } = await start();
    const closed = Array.from({ length: 4 }, () => once(open(), "close"));
    assert.equal(request().status, 429);
    await live.prepareReplacement(dataplaneConfig(loadFelixConfig({ env: {} }).values));
    await live.send([{ msg: "InSync" }]);
    await Promise.all(closed);
    assert.equal(request().status, 200);
  });
});
