import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { type TestContext, test } from "node:test";
import { systemClock } from "@bulrush/base";
import type { RecordedFlow } from "@bulrush/proto/flows";
import { silentLogger } from "@bulrush/runtime";
import { CertificateAuthority, tempDirectory, waitFor } from "@bulrush/testkit";
import { loadManagerConfig } from "../config/load-manager-config.ts";
import type { Upload } from "../record/write/store-uploads.ts";
import { startTestManager } from "../testing/index.ts";
import { flow, lines, pod } from "../testing/record-rig.ts";
import { serveUploads } from "./serve-uploads.ts";

const WEB = pod("shop/web-1", "10.0.1.2");

/** The time stands still, so that no upload seems delayed on a slow machine. */
const NOW_MS = Date.now();
const clock = { ...systemClock({ keepAlive: true }), nowMs: () => NOW_MS };

function uploadOf(node: string, fields: object = {}, nowMs = NOW_MS): string {
  const times = { firstMs: nowMs - 9000, lastMs: nowMs - 9000 };
  const flows = [flow(WEB.own, { address: "203.0.113.1" }, 0, { ...times, ...fields })];
  const period = { sentMs: nowMs, fromMs: nowMs - 9000, toMs: nowMs, completeMs: nowMs };
  return JSON.stringify({
    node,
    stream: "s",
    sequence: 1,
    ...period,
    trustedResolvers: [],
    flows,
    repeats: [],
    gaps: [],
  });
}

/** Serves uploads with TLS. A token is the name of its node. */
async function serve(t: TestContext, store: (upload: Upload) => Promise<void>) {
  const authority = new CertificateAuthority();
  const { caFile, certFile, keyFile } = authority.issue({ commonName: "manager", ips: ["127.0.0.1"] });
  const tls = { CAFile: caFile, ServerCertFile: certFile, ServerKeyFile: keyFile, ClientCN: "agent" };
  const config = { ...loadManagerConfig({ env: {} }).values, ...tls, ServerHost: "127.0.0.1", ServerPort: -1 };
  const identifyNode = (node?: string) => Promise.resolve(node ? { node } : { refusal: "No token" });
  const context = { config, auth: { identifyNode, checkLocalUser: undefined }, clock, logger: silentLogger };
  const receipt = { staleRepeats: [], tickets: [] };
  const server = serveUploads(context, { store: (upload) => store(upload).then(() => receipt) }, () => {});
  t.after(() => server.close());
  const { port } = await server.listening;
  return async (body: string, token = "n1", commonName = "agent"): Promise<number | undefined> => {
    const files = commonName && authority.issue({ commonName });
    const client = files && { cert: readFileSync(files.certFile), key: readFileSync(files.keyFile) };
    const headers = { "content-type": "application/json", authorization: token };
    const target = { host: "127.0.0.1", port, path: "/v2/flows", method: "POST", agent: false };
    const sent = request({ ...target, ...client, ca: readFileSync(caFile), headers }).on("error", () => {});
    const [response] = (await once(sent.end(body), "response")) as [IncomingMessage];
    return response.resume().statusCode;
  };
}

test("an upload needs the agents' certificate and its own node's token, and valid contents", async (t) => {
  const stored: Upload[] = [];
  const post = await serve(t, async (upload) => void stored.push(upload));
  const statuses = [
    await post(uploadOf("n1"), "n1", ""),
    await post(uploadOf("n1"), "n1", "agent0"),
    await post(uploadOf("n1"), ""),
    await post(uploadOf("n10")),
    await post("{"),
    await post(uploadOf("n1", { count: -1 })),
    await post(uploadOf("n1", { port: 2 ** 31 })),
    await post(uploadOf("n1", { destination: { address: "0.0.0.0/0" } })),
    await post(uploadOf("n1", { domain: "\u001b[2J", count: 2 ** 50 })),
  ];
  assert.deepEqual(statuses, [403, 403, 401, 403, 400, 400, 400, 400, 200]);
  assert.deepEqual(
    stored.flatMap(({ flows }) => flows.flatMap(({ domain, count }) => [domain, count])),
    ["\\u001b[2J", 2 ** 32],
  );
});

test("a node has one upload in progress, and keeps no other node waiting", async (t) => {
  const [entered, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const post = await serve(t, async ({ node }) => {
    entered.resolve();
    if (node === "n1") await release.promise;
  });
  const first = post(uploadOf("n1"));
  await entered.promise;
  assert.deepEqual([await post(uploadOf("n1")), await post(uploadOf("n2"), "n2")], [429, 200]);
  release.resolve();
  assert.equal(await first, 200);
});

test("a wrong clock is corrected once a retry has confirmed it", async (t) => {
  const stored: Upload[] = [];
  const post = await serve(t, async (upload) => void stored.push(upload));
  const late = () => post(uploadOf("n1", {}, NOW_MS - 3_600_000));
  assert.equal(await late(), 503);
  assert.equal(await late(), 200);
  assert.equal(stored[0]?.toMs, NOW_MS);
});

test("a manager reports an unusable StateDir, records and exports once it is repaired, and replaces a corrupt row's file", async (t) => {
  const [stateDir, logs] = [join(tempDirectory(), "state"), tempDirectory()];
  writeFileSync(stateDir, "");
  const env = { MANAGER_STATEDIR: stateDir, MANAGER_FLOWLOGSFILEENABLED: "true", MANAGER_FLOWLOGSFILEDIRECTORY: logs };
  const { record, uploadsListening } = startTestManager(t, { clock }, env);
  const url = `http://127.0.0.1:${(await uploadsListening).port}/v2/flows`;
  const post = async (headers: Record<string, string> = { "content-type": "application/json" }) =>
    (await fetch(url, { method: "POST", headers, body: uploadOf("a") })).status;
  assert.equal(await post({ "content-type": "text/plain", origin: "https://example.com" }), 403);
  const query = () => record.query({}, { signal: t.signal });
  await assert.rejects(query(), { statusCode: 503 });
  assert.deepEqual([await post(), record.problems().map(({ kind }) => kind)], [503, ["FlowStorageFailing"]]);

  rmSync(stateDir);
  for (const _ of [1, 2]) await waitFor("the upload is stored", async () => (await post()) === 200);
  assert.deepEqual([lines(await query()), record.problems()], [["shop/web > 203.0.113.1:80 1/1"], []]);
  await waitFor("the flow is exported", () => {
    const exported = JSON.parse(readFileSync(join(logs, "flows.log"), "utf8")) as RecordedFlow;
    assert.deepEqual([exported.node, exported.source.address, exported.count], ["a", "10.0.1.2", 1]);
  });

  // SQLite has no checksums, so only a query notices damage within a value.
  const db = new DatabaseSync(join(stateDir, "flows.db"), { timeout: 10_000 });
  db.exec("UPDATE flow_ends SET pod_details = '{damage'");
  db.close();
  await assert.rejects(query(), { statusCode: 503 });
  await waitFor("the file is replaced", () => record.problems().some(({ kind }) => kind === "FlowRecordLost"));
  assert.deepEqual((await query()).flows, []);
});
