import assert from "node:assert/strict";
import { createServer, type Server } from "node:http";
import { join } from "node:path";
import { afterEach, describe, it } from "node:test";
import { tempDirectory } from "@bulrush/testkit";
import { runCli } from "../testing/run-cli.ts";

const directory = tempDirectory();
const SOCKET = join(directory, "agent.sock");
let server: Server | undefined;

/** Starts a fake agent admin socket that serves the given response body for each URL path. */
async function startFakeAgent(responses: Readonly<Record<string, string>>): Promise<void> {
  const next = createServer((request, response) => {
    const text = responses[request.url ?? ""];
    response.writeHead(text === undefined ? 404 : 200).end(text ?? "Not found\n");
  });
  server = next;
  await new Promise<void>((resolve) => void next.listen(SOCKET, resolve));
}

afterEach(async () => {
  if (server?.listening === true) await new Promise((resolve) => void server?.close(resolve));
});

const REPORT = {
  ready: true,
  pending: false,
  differences: [{ kind: "route", name: "10.65.0.2/32", state: "missing", detail: "dev calia" }],
  omitted: 2,
  problems: ["nf_tables: Read failed"],
  repairs: [
    {
      atMs: Date.UTC(2030, 0, 2, 3, 4, 5),
      by: "nft (12)\u001b[2J",
      items: [{ kind: "table", name: "ip calico", state: "missing", detail: "14 chains, 1 set" }],
      omitted: 1,
    },
  ],
};

describe("drift", () => {
  it("prints differences, read errors and recent repairs", async () => {
    await startFakeAgent({ "/api/v1/drift": JSON.stringify(REPORT) });
    const { code, out } = await runCli(["debug", "drift", "--socket", SOCKET]);
    assert.equal(code, 0);
    assert.match(out, /^Failed to read kernel state: nf_tables: Read failed$/m);
    assert.match(out, /^route +10\.65\.0\.2\/32 +missing +dev calia$/m);
    assert.match(out, /^\.\.\. and 2 more$/m);
    assert.match(out, /^2030-01-02T03:04:05\.000Z +nft \(12\)\S* +table +ip calico +missing +14 chains, 1 set$/m);
    assert.match(out, /\.\.\. and 1 more/);
    assert.ok(!out.includes("\u001b"));
  });

  it("reports that there is no drift", async () => {
    await startFakeAgent({
      "/api/v1/drift": JSON.stringify({ ...REPORT, differences: [], problems: [], repairs: [] }),
    });
    const { out } = await runCli(["debug", "drift", "--socket", SOCKET]);
    assert.equal(out, "No drift: the kernel matches the desired state.\nNo recent repairs.\n");
  });

  it("prints the agent's report unchanged with -o json", async () => {
    await startFakeAgent({ "/api/v1/drift": JSON.stringify(REPORT) });
    const { out } = await runCli(["debug", "drift", "--socket", SOCKET, "-o", "json"]);
    assert.deepEqual(JSON.parse(out), REPORT);
  });

  it("names the socket when no agent is listening", async () => {
    const { code, err } = await runCli(["debug", "drift", "--socket", join(directory, "none.sock")]);
    assert.equal(code, 1);
    assert.match(err, /Failed to query the agent at .*none\.sock: .*ENOENT.*No agent is listening/);
  });
});

describe("endpoints", () => {
  it("prints each blocked pod, and one line for all degraded identities", async () => {
    const notices = ["BlockedPod", "DegradedIdentity"].flatMap((kind) =>
      ["a", "b", "c"].map((name) => ({ kind, subject: `shop/${name}`, message: `Pod ${name}`, remedy: "Fix it" })),
    );
    const body = { phase: "in-sync", reason: "In sync", problems: [], notices, endpoints: [] };
    await startFakeAgent({ "/api/v1/endpoints": JSON.stringify(body) });
    const lines = async (...names: string[]): Promise<unknown> =>
      (await runCli(["debug", "endpoints", ...names, "--socket", SOCKET])).out.match(/^\w+: Pod [^.]*/gm);
    assert.deepEqual(await lines(), [
      "BlockedPod: Pod a",
      "BlockedPod: Pod b",
      "BlockedPod: Pod c",
      "DegradedIdentity: Pod a (and 2 more pods with a degraded identity)",
    ]);
    assert.deepEqual(await lines("shop/b"), ["BlockedPod: Pod b", "DegradedIdentity: Pod b"]);
  });

  const tier = (name: string, overrides: object): object => ({
    name,
    stage: "normal",
    ingress: [],
    egress: [],
    end: "Deny",
    ...overrides,
  });
  const pod = {
    kind: "workload",
    name: "shop/db",
    interfaceName: "cali1",
    addresses: ["10.65.0.2/32"],
    status: "up",
    tiers: [
      tier("platform", { ingress: ["GlobalNetworkPolicy/guard"], end: "Pass" }),
      tier("default", { ingress: ["NetworkPolicy/shop/a", "KubernetesNetworkPolicy/shop/b"] }),
      tier("default", { egress: ["StagedNetworkPolicy/shop/s"] }),
    ],
    profiles: ["kns.shop"],
  };
  const host = {
    kind: "host",
    name: "eth0",
    interfaceName: "",
    addresses: ["192.0.2.1"],
    tiers: [tier("default", { stage: "pre-dnat", ingress: ["GlobalNetworkPolicy/p"] })],
    profiles: [],
  };
  const report = { phase: "in-sync", reason: "all is written", problems: [], endpoints: [host, pod] };

  it("prints the policies and status of each endpoint", async () => {
    await startFakeAgent({ "/api/v1/endpoints": JSON.stringify(report) });
    const { code, out } = await runCli(["debug", "endpoints", "--socket", SOCKET]);
    assert.equal(code, 0);
    assert.deepEqual(out.split("\n"), [
      "in-sync: all is written",
      "",
      "host endpoint eth0  by address  192.0.2.1  not reported yet",
      "  ingress: pre-dnat tier default (GlobalNetworkPolicy/p); no profile: unmatched traffic is denied",
      "  egress: no policy; no profile: unmatched traffic is denied",
      "",
      "shop/db  cali1  10.65.0.2/32  up",
      "  ingress: tier platform (GlobalNetworkPolicy/guard, then passes); tier default (NetworkPolicy/shop/a, KubernetesNetworkPolicy/shop/b, then denies)",
      "  egress: tier default (StagedNetworkPolicy/shop/s); profiles kns.shop",
      "",
    ]);
  });

  it("filters by name and reports the agent's sync state for an unknown endpoint", async () => {
    await startFakeAgent({ "/api/v1/endpoints": JSON.stringify(report) });
    const named = await runCli(["debug", "endpoints", "shop/db", "--socket", SOCKET, "-o", "json"]);
    assert.deepEqual(JSON.parse(named.out), { ...report, endpoints: [pod] });
    for (const args of [["db"], []])
      assert.equal(
        (await runCli(["debug", "endpoints", ...args, "-n", "shop", "--socket", SOCKET, "-o", "json"])).out,
        named.out,
      );
    const none = await runCli(["debug", "endpoints", "shop/web", "--socket", SOCKET]);
    assert.deepEqual([none.code, none.out], [1, ""]);
    assert.match(none.err, /no endpoint "shop\/web" \(agent is in-sync: all is written\)/);
  });
});

describe("explain --agent", () => {
  const ingress = {
    verdict: "deny",
    tier: "default",
    policy: "NetworkPolicy/shop/p",
    rule: 2,
    why: "it denies",
    steps: [],
  };
  const verdict = { verdict: "deny", ipVersion: 4, ingress, notes: ["The kernel may not enforce this policy yet"] };
  const flow = ["--from", "10.0.0.1", "--to", "shop/db", "--port", "80"];

  it("prints the agent's verdict for a flow", async () => {
    await startFakeAgent({
      "/api/v1/explain?from=10.0.0.1&to=shop%2Fdb&protocol=tcp&port=80": JSON.stringify(verdict),
    });
    const { code, out } = await runCli(["explain", "--agent", "--socket", SOCKET, ...flow]);
    assert.equal(code, 0);
    assert.match(out, /^deny {2}10\.0\.0\.1 -> shop\/db {2}TCP 80$/m);
    assert.match(out, /^ingress: deny by NetworkPolicy\/shop\/p ingress\[2\] \(tier default\)$/m);
    assert.match(out, /^note: The kernel may not enforce this policy yet$/m);
    const json = await runCli(["explain", "--agent", "--socket", SOCKET, ...flow, "-o", "json"]);
    assert.deepEqual(JSON.parse(json.out), { verdict: "deny", ingress, notes: verdict.notes });
  });

  it("rejects --agent together with --live", async () => {
    const { code, err } = await runCli(["explain", "--agent", "--live", "--socket", SOCKET, ...flow]);
    assert.equal(code, 2);
    assert.match(err, /--agent cannot be used with --live/);
  });
});
