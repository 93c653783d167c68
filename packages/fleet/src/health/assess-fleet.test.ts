import assert from "node:assert/strict";
import { test } from "node:test";
import { BGP_INFO, bgpReport, SHADOW_AGENT_INFO } from "@bulrush/proto";
import { testReport } from "@bulrush/proto/testing";
import { assessFleet } from "./assess-fleet.ts";
import type { ClusterFacts, FleetFacts, HealthScope } from "./fleet-facts.ts";
import type { PeerState, ReplicaReport, ClientView } from "@bulrush/proto/admin";

type Replica = FleetFacts["replicas"][number];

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
    inSnapshot: false,
    serverSequence: 1,
    sentSequence: 1,
    appliedSequence: 1,
    ...testReport({ protection: { workloads: 2, problems: [], omitted: 0 } }),
    lagMs: 0,
    sentBytes: 0,
    duplicate: false,
    ...overrides,
  };
}

function replica(state: Partial<PeerState>, report: Partial<ReplicaReport> = {}, ready = true): Replica {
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
    limits: {
      settings: { lower: 400, upper: 10_000, connectionsPerNode: 0, dropIntervalSeconds: 1 },
      tuned: [],
      problems: [],
    },
    problems: [],
  } as const;
  const propagation = { samples: 0, p50Ms: null, p99Ms: null, maxMs: null };
  const base = { status, streams: 1, limit: 10, propagation, certificates: [], history: [], events: [] };
  return {
    name: "t",
    address: "t:1",
    value: {
      instance: "i",
      clients: [],
      rejected: [],
      objects: [],
      unconfirmed: [],
      staleMs: null,
      report: { ...base, ...report },
      ...state,
    },
  };
}

const serving = (...clients: ClientView[]) => replica({ clients });
const rejecting = (hostname: string) => replica({ rejected: [{ hostname, syncer: "felix" }] });
const expiring = (notAfter: string) => replica({}, { certificates: [{ role: "ca", subject: "CN=ca", notAfter }] });
const assess = (replicas: FleetFacts["replicas"], facts: Partial<FleetFacts> = {}, scope?: HealthScope) =>
  assessFleet({ replicas, discoveryError: undefined, nodes: ["a"], nowMs: Date.parse(NOW), ...facts }, scope);

const OK = serving(agent("a"));
const DOWN = { name: "u", address: "u:1", error: "refused", isTerminating: false };
const REJECTED = replica({ objects: [{ subject: "NetworkPolicy x/p", message: "bad", isRejected: true }] });
const FAILED_CLOSED = [{ policy: "NetworkPolicy x/p", reason: "r" }];
const UNPROTECTED = {
  workloads: 9,
  problems: [{ kind: "UnprotectedPod", subject: "x/p", message: "m", remedy: "r" }],
  omitted: 8,
};
const SHADOW = { info: SHADOW_AGENT_INFO };
const UNREADY = { pod: "agent-1", reason: "pod agent-1 is not ready" };
const inCluster = (facts: Partial<ClusterFacts>) => ({
  cluster: { namespace: "n", unreadyTyphas: [], unreadyAgents: [], ...facts },
});

const ofNodes = (nodes: number) =>
  replica({
    clients: [agent("a")],
    usage: { size: { nodes, pods: 0, services: 0, hostEndpoints: 0, policies: 0, tiers: 0 }, features: [] },
  });

function unready(notReadyReason: string): Replica {
  const { status } = replica({}, {}, false).value?.report ?? assert.fail();
  return replica({}, { status: { ...status, notReadyReason } });
}
const LISTING = unready("reading the datastore");
const TIMED_OUT = { reviewFailure: { cause: "timeout", isRefused: false } };

const INSTALLATION = { isInstallation: true };
const rollout = (name: string) => ({ manifests: { objects: new Set([name]), policies: new Set([name]) } });
const [OWN, OTHER] = [rollout("NetworkPolicy x/p"), rollout("NetworkPolicy y/p")];
const matching = (replica: Replica, sequence = 1): Replica => ({ ...replica, compared: { lacking: [], sequence } });
const failedClosed = (policies: readonly string[], omitted = 0) => {
  const rejected = policies.map((policy) => ({ policy: `NetworkPolicy ${policy}`, reason: "r" }));
  return matching(serving(agent("a", testReport({ rejected, omitted }))));
};

const noticing = (kind: string, overrides: Partial<ClientView> = {}) => {
  const notices = { listed: [{ kind, subject: "node", message: "m", remedy: "r" }], omitted: 0 };
  return serving(agent("a", { nodeReport: { ...agent("a").nodeReport, notices }, ...overrides } as ClientView));
};
const JOINING = inCluster({ unreadyAgents: [{ ...UNREADY, node: "a" }], joiningNodes: ["a"] });

const cases: readonly [
  title: string,
  replicas: FleetFacts["replicas"],
  kinds: string,
  healthy: boolean,
  facts?: Partial<FleetFacts>,
  scope?: HealthScope,
][] = [
  ["a paused node", [noticing("EnforcementPaused")], "EnforcementPaused", false],
  ["a rollout to a paused node", [matching(noticing("EnforcementPaused"))], "EnforcementPaused", false, {}, OWN],
  ["pods on a node without an agent", [OK], "NodesExcluded", true, { excludedNodes: ["b"] }],
  ["a joining node", [OK], "AgentPodNotReady", true, JOINING, { toleratesJoining: true }],
  ["a joining node that is awaited", [OK], "AgentPodNotReady", false, JOINING],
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
  ["an unprotected pod", [serving(agent("a", testReport({ protection: UNPROTECTED })))], "UnprotectedPod", false],
  ["an object that two replicas reject", [OK, REJECTED, REJECTED], "ObjectRejected", false],
  [
    "a policy that failed closed",
    [serving(agent("a", testReport({ rejected: FAILED_CLOSED })))],
    "PolicyFailedClosed",
    false,
  ],
  ["an agent that has applied nothing yet", [serving(agent("a", { appliedSequence: null }))], "AgentStarting", false],
  ["a stale replica", [OK, replica({ staleMs: 200_000 }, {}, false)], "TyphaStale", false],
  ["a replica with a stale watch", [OK, replica({ staleKinds: ["Tier"] }, {}, false)], "TyphaStale", false],
  ["a new replica that is listing beside a ready one", [OK, LISTING], "TyphaStarting", true],
  ["a new replica that is listing alone", [LISTING], "TyphaNotReady AgentMissing", false],
  ["a replica that lists for two minutes", [OK, LISTING], "TyphaNotReady", false, { nowMs: Date.parse(NOW) + 120_000 }],
  ["a new replica with a fault", [OK, unready("Cannot listen")], "TyphaNotReady", false],
  ["one replica without the API server", [OK, { ...DOWN, ...TIMED_OUT }], "APIServerUnreachable", false],
  [
    "ready pods without the API server",
    [],
    "APIServerUnreachable",
    false,
    { ...TIMED_OUT, ...inCluster({ readyTyphas: 2 }), nodes: undefined },
  ],
  [
    "replicas that may not review tokens",
    [],
    "APIServerRefusesTypha",
    false,
    { reviewFailure: { cause: "forbidden", isRefused: true }, nodes: undefined },
  ],
  ["a replica that is not ready", [OK, replica({}, {}, false)], "TyphaNotReady", false],
  [
    "replicas over each limit",
    [OK, replica({}, { streams: 11 }), replica({}, { streams: 100 })],
    "TyphaFull TyphaOverLimit",
    false,
  ],
  ["a client that two replicas reject", [OK, rejecting("b"), rejecting("b")], "ClientsRejected", false],
  ["a rejected client that another replica serves", [OK, rejecting("a")], "", true],
  [
    "certificates with 13 and 15 days left",
    [OK, expiring("2030-01-14T00:00:00Z"), expiring("2030-01-16T00:00:00Z")],
    "CertificateExpiring",
    true,
  ],
  ["an expired certificate", [OK, expiring(NOW)], "CertificateExpired", false],
  ["no replica", [], "FleetUnknown", false, { discoveryError: "refused", nodes: undefined }],
  ["no nodes and no agents", [serving()], "NoAgents", false, { nodes: [] }],
  [
    "no nodes and only a shadow agent",
    [serving(agent("a", SHADOW))],
    "NoAgents AgentInShadowMode",
    false,
    { nodes: [] },
  ],
  ["a host without a Node", [OK], "", true, { nodes: [] }],
  ["a node that has not been migrated yet", [OK, serving(agent("b", SHADOW))], "AgentInShadowMode", true],
  ["a shadow agent beside an enforcing one", [OK, serving(agent("a", SHADOW))], "", true],
  ["an agent whose name is not its node's", [serving(agent("a.example.com"))], "AgentMissing", false],
  [
    "an unprotected host whose name another host uses",
    [serving(agent("a", { clientId: "other", ...testReport({ protection: UNPROTECTED }) })), OK],
    "UnprotectedPod AgentDuplicate",
    false,
  ],
  [
    "a connected agent whose pod is not ready",
    [OK],
    "AgentPodNotReady",
    false,
    inCluster({ unreadyAgents: [{ ...UNREADY, node: "a" }] }),
  ],
  [
    "a missing agent whose pod is not ready",
    [serving()],
    "AgentMissing",
    false,
    inCluster({ unreadyAgents: [{ ...UNREADY, node: "a" }] }),
  ],
  [
    "a starting Typha pod",
    [OK],
    "TyphaPodNotReady",
    true,
    inCluster({ unreadyTyphas: [{ ...UNREADY, hasCrashed: false }] }),
  ],
  [
    "a crashed Typha pod",
    [OK],
    "TyphaPodNotReady",
    false,
    inCluster({ unreadyTyphas: [{ ...UNREADY, hasCrashed: true }] }),
  ],
  ["a fifth more nodes than the requests cover", [ofNodes(30)], "", true, inCluster({ sizedForNodes: 25 })],
  ["outgrown requests", [ofNodes(31)], "RequestsOutgrown", true, inCluster({ sizedForNodes: 25 }), INSTALLATION],
  ["requests that the user has set", [ofNodes(5000)], "", true, inCluster({})],
  ["outdated agents", [OK], "AgentRollout", true, inCluster({ pendingRollout: "old" })],

  [
    "an installation with outdated agents",
    [OK],
    "AgentRollout",
    false,
    inCluster({ pendingRollout: "old" }),
    INSTALLATION,
  ],
  ["an installation with a tenant's invalid object", [OK, REJECTED], "ObjectRejected", true, {}, INSTALLATION],
  ["an installation without agents", [serving()], "NoAgents", false, { nodes: [] }, INSTALLATION],

  ["a complete rollout", [matching(OK)], "", true, {}, OWN],
  ["a rollout to no agent", [matching(serving())], "NoAgents", false, { nodes: [] }, OWN],
  ["a rollout with a silent replica", [matching(OK), DOWN], "TyphaUnreachable", false, {}, OWN],
  [
    "a rollout to named nodes beside a silent replica",
    [matching(OK), DOWN],
    "TyphaUnreachable",
    true,
    {},
    { ...OWN, nodes: ["a"] },
  ],
  [
    "a rollout to named nodes without a list of replicas",
    [matching(OK)],
    "DiscoveryFailed",
    true,
    { discoveryError: "HTTP 503" },
    { ...OWN, nodes: ["a"] },
  ],
  [
    "a rollout to a node that a silent replica may serve",
    [matching(OK), DOWN],
    "AgentsUnknown TyphaUnreachable",
    false,
    {},
    { ...OWN, nodes: ["a", "b"] },
  ],
  ["a rollout through a replica that was not queried", [matching(serving()), OK], "TyphaNotQueried", false, {}, OWN],
  [
    "a rollout that a replica lacks",
    [{ ...OK, compared: { lacking: ["k"], sequence: 1 } }],
    "ManifestsNotStored",
    false,
    {},
    OWN,
  ],
  ["a rollout that an agent has not applied", [matching(OK, 2)], "ManifestsNotApplied", false, {}, OWN],
  ["a rollout of a rejected object", [matching(OK), REJECTED], "ObjectRejected", false, {}, OWN],
  ["a rollout beside a rejected object", [matching(OK), REJECTED], "ObjectRejected", true, {}, OTHER],
  ["a rollout of a policy that failed closed", [failedClosed(["x/p"])], "PolicyFailedClosed", false, {}, OWN],
  ["a rollout beside a policy that failed closed", [failedClosed(["x/p"])], "PolicyFailedClosed", true, {}, OTHER],
  [
    "a rollout to a namespace with unlisted failures",
    [failedClosed(["x/q"], 1)],
    "PoliciesUnlisted PolicyFailedClosed",
    false,
    {},
    OWN,
  ],
  [
    "a rollout beside unlisted failures",
    [failedClosed(["x/q"], 1)],
    "PolicyFailedClosed PoliciesUnlisted",
    true,
    {},
    OTHER,
  ],
  [
    "a rollout while not every namespace with failures is listed",
    [
      failedClosed(
        Array.from({ length: 10 }, (_, i) => `n${i}/p`),
        1,
      ),
    ],
    `PoliciesUnlisted${" PolicyFailedClosed".repeat(10)}`,
    false,
    {},
    OWN,
  ],
  [
    "a rollout to selected nodes while others are broken",
    [matching(serving(agent("a"), agent("b", { ...testReport({ protection: UNPROTECTED }), appliedSequence: 0 })))],
    "",
    true,
    { nodes: ["a", "b", "c"], ...inCluster({ unreadyAgents: [{ ...UNREADY, node: "c" }] }) },
    { ...OWN, nodes: ["a"] },
  ],
];
for (const [title, replicas, kinds, healthy, facts, scope] of cases)
  test(`assessFleet() reports ${[...new Set(kinds.split(" "))].join(" ") || "no problem"} for ${title}`, () => {
    const view = assess(replicas, facts, scope);
    assert.deepEqual([view.problems.map(({ kind }) => kind).join(" "), view.healthy], [kinds, healthy]);
  });

test("assessFleet() counts each node once, including the pods that its report omits", () => {
  const affected = serving(
    agent("a", testReport({ protection: UNPROTECTED, unprotectedPods: 9, rejected: FAILED_CLOSED })),
  );
  const { agents, pods, rejectedObjects } = assess([affected, affected, REJECTED], { nodes: ["a", "b"] });
  assert.deepEqual(agents, { expected: 2, connected: 1, missing: 1, unknown: 0, lagging: 0 });
  assert.deepEqual([pods, rejectedObjects], [{ running: 9, unprotected: 9 }, 1]);
});

test("assessFleet() keeps the error of a rollout's object among many warnings about other objects", () => {
  const others = Array.from({ length: 600 }, (_, i) => ({
    subject: `NetworkPolicy y/${i}`,
    message: "bad",
    isRejected: true,
  }));
  const { problems } = assess([matching(OK), replica({ objects: others }), REJECTED], {}, OWN);
  assert.partialDeepStrictEqual(problems[0], { severity: "error", subject: "NetworkPolicy x/p" });
});

test("assessFleet() bounds and escapes the problems of 5,000 hostile agents without hiding a missing one", () => {
  const clients = Array.from({ length: 5000 }, (_, i) =>
    agent(
      `n${i}`,
      testReport({
        protection: {
          workloads: 1,
          problems: [{ kind: `k${i}`, subject: "", message: "\u001b[2J", remedy: "" }],
          omitted: 0,
        },
      }),
    ),
  );
  const { problems, omittedProblems } = assess([replica({ clients })]);
  assert.deepEqual([problems.length, omittedProblems, problems[0]?.kind], [500, 4501, "AgentMissing"]);
  assert.ok(problems.every(({ message }) => !message.includes("\u001b")));
});

test("assessFleet() warns about a pending change, and is unhealthy once the change has expired", () => {
  const policy = "GlobalNetworkPolicy deny";
  const replicas = [replica({ clients: [agent("a")], unconfirmed: [{ policy, deadlineMs: 5000, hasPrevious: true }] })];
  const at = (nowMs: number, scope?: HealthScope) =>
    assess(replicas, { nowMs }, scope).problems.flatMap(({ severity, kind, subject }) =>
      subject === policy ? `${severity} ${kind}` : [],
    );
  const waitingFor = (name: string) => ({ manifests: { objects: new Set<string>(), policies: new Set([name]) } });
  assert.deepEqual(at(4999), ["warning ChangePending"]);
  assert.deepEqual(at(5000), ["error ChangeExpired"]);
  assert.deepEqual(at(5000, waitingFor(policy)), ["error ChangeExpired"]);
  assert.deepEqual(at(5000, waitingFor("GlobalNetworkPolicy other")), ["warning ChangeExpired"]);
});

test("assessFleet() reports the policies of one pending change as one warning", () => {
  const unconfirmed = [5000, 9000, 5000].map((deadlineMs, i) => ({
    policy: `Policy p${i}`,
    deadlineMs,
    hasPrevious: i > 0,
  }));
  const { problems } = assess([replica({ clients: [agent("a")], unconfirmed })], { nowMs: 0 });
  assert.deepEqual(
    problems.flatMap(({ kind, message }) => (kind === "ChangePending" ? message : [])),
    [
      "The change to 2 policies (Policy p0, Policy p2) stops applying at 1970-01-01T00:00:05Z unless it is confirmed",
      "Policy p1 returns to its previous version at 1970-01-01T00:00:09Z unless it is confirmed",
    ],
  );
});

test("a missing BGP process or mesh session fails the installation test, but not a policy's rollout", () => {
  const sessions = ["Established", "Active"].map((state) => ({ address: "::1", source: "mesh", state, error: "" }));
  const bgp = agent("a", { syncer: "bgp", info: BGP_INFO, bgp: bgpReport({ sessions, problems: [] }) });
  for (const [kind, client] of Object.entries({ BGPSessionDown: bgp, BGPMissing: { ...bgp, hostname: "a/tool" } })) {
    const replicas = [matching(replica({ clients: [agent("a"), client], requiresBgp: true }))];
    assert.partialDeepStrictEqual(assess(replicas, {}, INSTALLATION), { healthy: false, problems: [{ kind }] });
    assert.partialDeepStrictEqual(assess(replicas, {}, OWN), { healthy: true, problems: [{ kind }] });
  }
});

test("agents that cannot upload for the same reason share one warning, also in shadow mode", () => {
  const failing = (node: string, message: string, info = "bulrush-agent"): ClientView => {
    const notice = { kind: "UploadFailing", subject: "10.0.0.1:5474", message, remedy: "Open the port" };
    return agent(node, { info, ...testReport({ notices: { listed: [notice], omitted: 0 } }) });
  };
  const agents = [failing("a", "down"), failing("b", "down"), failing("c", "blocked", SHADOW_AGENT_INFO)];
  const { problems } = assess([serving(...agents)], { nodes: ["a", "b"] });
  assert.deepEqual(
    problems
      .flatMap(({ kind, severity, message }) => (kind === "UploadFailing" ? `${severity} ${message}` : []))
      .sort(),
    ["warning Node c: blocked", "warning Nodes a, b: down"],
  );
});

test("a node that keeps the startup taint has one warning, which gives the reason", () => {
  const notice = { kind: "StartupTaintKept", subject: "a", message: "the agent's own reason", remedy: "r" };
  const explaining = agent("a", testReport({ notices: { listed: [notice], omitted: 0 } }));
  const warnings = (replicas: FleetFacts["replicas"], scope?: HealthScope): string[] =>
    assess(replicas, { taintedNodes: ["a"] }, scope)
      .problems.filter(({ kind }) => kind === "StartupTaintKept")
      .map(({ severity, subject, message }) => `${severity} ${subject} ${message.replace(/.*(?:because|:) /, "")}`);
  assert.deepEqual(warnings([serving(explaining)]), ["warning a the agent's own reason"]);
  assert.deepEqual(warnings([OK]), ["warning a its agent has not removed it yet"]);
  assert.deepEqual(warnings([serving(agent("a", SHADOW))]), ["warning a its agent is in shadow mode"]);
  assert.deepEqual(warnings([serving()]), ["warning a no agent is connected from it"]);
  assert.deepEqual(warnings([serving(), DOWN]), [], "the agent may be connected to the silent replica");
  assert.deepEqual(warnings([OK], { nodes: ["b"] }), []);
});

test("a missing ClusterInformation or tier is listed once, before the problems that it causes", () => {
  const missingObjects = [
    { kind: "ClusterInformation", name: "default", policies: 0 },
    { kind: "Tier", name: "kube-admin", policies: 0 },
    { kind: "Tier", name: "security", policies: 2 },
  ];
  const unready = replica({ missingObjects, clients: [agent("a")] }, {}, false);
  const summary = (scope?: HealthScope): string[] =>
    assess([unready, unready], {}, scope).problems.map(({ severity, subject }) => `${severity} ${subject}`);
  const rest = ["error t", "error t", "warning Tier kube-admin"];
  assert.deepEqual(summary(), ["error ClusterInformation default", "error Tier security", ...rest]);
  assert.deepEqual(summary(INSTALLATION), ["error ClusterInformation default", ...rest, "warning Tier security"]);
});

/** Returns a replica with changes to its status. */
function withStatus(changes: Partial<ReplicaReport["status"]>, report: Partial<ReplicaReport> = {}): Replica {
  const status = { ...(replica({}).value as PeerState).report.status, ...changes };
  return replica({}, { status, ...report });
}

const kindsOf = (replicas: FleetFacts["replicas"], scope?: HealthScope): string[] =>
  assess(replicas, {}, scope).problems.map(({ severity, kind }) => `${severity} ${kind}`);

test("a draining replica is healthy only while another is ready", () => {
  const draining = withStatus({ state: "draining", ready: false });
  assert.deepEqual(kindsOf([OK, draining]), []);
  assert.equal(kindsOf([draining])[0], "error TyphaTerminating");
});

test("an agent that has just connected is expected while clients are moving, but not by helm test", () => {
  const shedAt = (at: string): Replica =>
    replica({}, { events: [{ at, kind: "shed", reason: "draining", message: "" }] });
  const moved = serving(agent("a", { appliedSequence: null }));
  assert.deepEqual(kindsOf([moved, shedAt(NOW)]), []);
  assert.deepEqual(kindsOf([moved, shedAt(NOW)], { isInstallation: true }), ["error AgentStarting"]);
  assert.deepEqual(kindsOf([moved, shedAt("2029-12-31T23:59:49.000Z")]), ["error AgentStarting"]);
});

test("being over the limit is a problem only while no client can move", () => {
  const beside = (streams: number): Replica => {
    const peers = [{ address: "u:1", streams, limit: 10, acceptsClients: true }];
    return withStatus({ balance: { peers } as unknown as ReplicaReport["status"]["balance"] }, { streams: 15 });
  };
  assert.deepEqual(kindsOf([OK, beside(9)]), []);
  assert.deepEqual(kindsOf([OK, beside(10)]), ["warning TyphaOverLimit"]);
});
