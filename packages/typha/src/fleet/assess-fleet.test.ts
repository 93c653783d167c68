import assert from "node:assert/strict";
import { test } from "node:test";
import { SHADOW_AGENT_INFO } from "@bulrush/proto";
import type { ClientView, PeerState, ReplicaReport } from "@bulrush/proto/admin";
import { assessFleet, type FleetFacts, type ReplicaResult } from "./assess-fleet.ts";

const NOW = "2030-01-01T00:00:00.000Z";

function agent(hostname: string, overrides: Partial<ClientView> = {}): ClientView {
  return {
    connectionId: "c",
    hostname,
    syncer: "felix",
    info: "bulrush-agent",
    clientId: hostname,
    peer: "p",
    connectedAt: NOW,
    startedWith: "snapshot",
    inSnapshot: false,
    serverSequence: 1,
    sentSequence: 1,
    appliedSequence: 1,
    protection: { workloads: 2, problems: [], omitted: 0 },
    lagMs: 0,
    bytesSent: 0,
    duplicate: false,
    ...overrides,
  };
}

function replica(
  state: Partial<PeerState>,
  report: Partial<ReplicaReport> = {},
  ready = true,
): ReplicaResult<PeerState> {
  const status = {
    name: "t",
    version: "1",
    startedAt: NOW,
    state: "running",
    ready,
    live: true,
    health: "",
    connections: { open: 0, streaming: 0, limit: 100 },
    balance: null,
    problems: [],
  } as const;
  const propagation = { samples: 0, p50Ms: null, p90Ms: null, p99Ms: null, maxMs: null };
  const base = { status, streams: 1, limit: 10, propagation, certificates: [], history: [], events: [] };
  return {
    name: "t",
    address: "t:1",
    value: { instance: "i", clients: [], objects: [], staleMs: null, report: { ...base, ...report }, ...state },
  };
}

const serving = (...clients: ClientView[]) => replica({ clients });
const expiring = (notAfter: string) => replica({}, { certificates: [{ role: "ca", subject: "CN=ca", notAfter }] });
const assess = (replicas: FleetFacts["replicas"], facts: Partial<FleetFacts> = {}) =>
  assessFleet({ replicas, discoveryError: undefined, nodes: ["a"], nowMs: Date.parse(NOW), ...facts });

const OK = serving(agent("a"));
const DOWN = { name: "u", address: "u:1", error: "refused", isTerminating: false };
const REJECTED = replica({ objects: [{ subject: "NetworkPolicy x/p", message: "bad", isRejected: true }] });
const FAILED_CLOSED = {
  flowLogs: false,
  unprotectedPods: 9,
  rejected: [{ policy: "NetworkPolicy x/p", reason: "r" }],
  omitted: 0,
};
const UNPROTECTED = {
  workloads: 9,
  problems: [{ kind: "UnprotectedPod", subject: "x/p", message: "m", remedy: "r" }],
  omitted: 8,
};

const cases: readonly [
  title: string,
  replicas: FleetFacts["replicas"],
  kinds: string,
  healthy: boolean,
  facts?: Partial<FleetFacts>,
][] = [
  ["an agent that is moving between replicas", [OK, serving(agent("a", { appliedSequence: null }))], "", true],
  [
    "a node with only a tool or another stream",
    [serving(agent("a", { info: "bulrushctl watch" }), agent("a", { syncer: "bgp" }))],
    "AgentMissing",
    false,
  ],
  ["a node with only a shadow agent", [serving(agent("a", { info: SHADOW_AGENT_INFO }))], "AgentInShadowMode", false],
  ["a silent replica that may have the agent", [serving(), DOWN], "TyphaUnreachable AgentsUnknown", false],
  ["a terminating replica whose agents have moved", [OK, { ...DOWN, isTerminating: true }], "TyphaTerminating", true],
  ["an unknown list of replicas", [serving()], "DiscoveryFailed AgentsUnknown", false, { discoveryError: "403" }],
  ["an unknown list of nodes", [OK], "NodesUnknown", false, { nodes: undefined }],
  ["a lagging agent", [serving(agent("a", { unappliedMs: 10_001 }))], "AgentLagging", false],
  [
    "two agents of one node on different replicas",
    [OK, serving(agent("a", { clientId: "other" }))],
    "AgentDuplicate",
    true,
  ],
  ["an unprotected pod", [serving(agent("a", { protection: UNPROTECTED }))], "UnprotectedPod", false],
  ["an object that two replicas reject", [OK, REJECTED, REJECTED], "ObjectRejected", false],
  [
    "a policy that failed closed",
    [serving(agent("a", { nodeReport: { ...FAILED_CLOSED, unprotectedPods: 0 } }))],
    "PolicyFailedClosed",
    false,
  ],
  [
    "unprotected pods that no ack names yet",
    [serving(agent("a", { nodeReport: { ...FAILED_CLOSED, rejected: [] } }))],
    "UnprotectedPod",
    false,
  ],
  ["an agent that has applied nothing yet", [serving(agent("a", { appliedSequence: null }))], "AgentStarting", false],
  ["a stale replica", [OK, replica({ staleMs: 200_000 }, {}, false)], "TyphaStale", false],
  ["a replica that is not ready", [OK, replica({}, {}, false)], "TyphaNotReady", false],
  [
    "replicas over each limit",
    [OK, replica({}, { streams: 11 }), replica({}, { streams: 100 })],
    "TyphaFull TyphaOverLimit",
    false,
  ],
  [
    "certificates with 13 and 15 days left",
    [OK, expiring("2030-01-14T00:00:00Z"), expiring("2030-01-16T00:00:00Z")],
    "CertificateExpiring",
    true,
  ],
  ["an expired certificate", [OK, expiring(NOW)], "CertificateExpired", false],
];
for (const [title, replicas, kinds, healthy, facts] of cases)
  test(`assessFleet() reports ${kinds || "no problem"} for ${title}`, () => {
    const view = assess(replicas, facts);
    assert.deepEqual([view.problems.map(({ kind }) => kind).join(" "), view.healthy], [kinds, healthy]);
  });

test("assessFleet() counts each node once, including the pods that its report omits", () => {
  const affected = serving(agent("a", { protection: UNPROTECTED, nodeReport: FAILED_CLOSED }));
  const { agents, pods, rejectedObjects } = assess([affected, affected, REJECTED], { nodes: ["a", "b"] });
  assert.deepEqual(agents, { expected: 2, connected: 1, missing: 1, unknown: 0, lagging: 0 });
  assert.deepEqual([pods, rejectedObjects], [{ running: 9, unprotected: 9 }, 1]);
});

test("assessFleet() bounds and escapes the problems of 5,000 hostile agents without hiding a missing one", () => {
  const clients = Array.from({ length: 5000 }, (_, i) =>
    agent(`n${i}`, {
      protection: {
        workloads: 1,
        problems: [{ kind: `k${i}`, subject: "", message: "\u001b[2J", remedy: "" }],
        omitted: 0,
      },
    }),
  );
  const { problems, omittedProblems } = assess([replica({ clients })]);
  assert.deepEqual([problems.length, omittedProblems, problems[0]?.kind], [500, 4501, "AgentMissing"]);
  assert.ok(problems.every(({ message }) => !message.includes("\u001b")));
});
