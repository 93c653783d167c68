import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Comparison } from "@bulrush/analysis/diff";
import { withAssumedBackends } from "@bulrush/analysis/repository";
import { type Random, seededRandom } from "@bulrush/base";
import { convertResources, withOwnedAddresses } from "@bulrush/convert";
import type { Resource, ServiceResource, Update } from "@bulrush/model";
import { Choices, IS_LONG, SEED, tempDirectory } from "@bulrush/testkit";
import { Explainer, type Flow, type FlowEnd, type FlowText, knownEnds, parseFlow, Services } from "@bulrush/verdict";
import { clusterGenerators, NODES, PEER_KINDS, withOnePartOf } from "../testing/random-cluster.ts";
import { runCli } from "../testing/run-cli.ts";

/** A cluster of the long form takes seconds, and all of them must fit into the timeout. */
const CLUSTERS = IS_LONG ? 200 : 0;
/** Many clusters have no changed flow, so a run continues until it has made this many comparisons. */
const MIN_COMPARISONS = 2;
/** The share of the unchanged policies that a cluster has. With many, one comparison takes seconds. */
const POLICY_SHARE = IS_LONG ? 0.6 : 0.1;
const ADDRESSES = [
  "10.0.0.99",
  "10.9.9.9",
  "192.0.2.99",
  "198.51.100.1",
  "198.51.100.200",
  "203.0.113.1",
  "203.0.113.200",
  "9.9.9.9",
];
const TRAFFIC = [
  ...[22, 53, 80, 8080, 9].flatMap((port) => ["tcp", "udp"].map((protocol) => ({ protocol, port }))),
  { protocol: "udp", port: 4789 },
  { protocol: "icmp" },
];
const LAYOUT_KINDS = /^(IPPool|Node|HostEndpoint)$/;
const root = tempDirectory();

type State = Explainer & { readonly updates: readonly Update[] };

/** Returns undefined if a resource is invalid. */
function explainerOf(resources: readonly Resource[]): State | undefined {
  const source = { file: "", document: 0, line: 0 };
  const { updates, problems } = convertResources(
    withAssumedBackends(resources.map((resource) => ({ resource, source }))),
  );
  if (problems.some(({ severity }) => severity === "error")) return undefined;
  const explainer = Object.assign(new Explainer(), { updates: withOwnedAddresses(updates).updates });
  explainer.update(explainer.updates);
  return explainer;
}

/** The share of the flows to try. Trying all of them takes seconds for each cluster. */
const FLOW_SHARE = IS_LONG ? 1 : 0.05;

/** Tries the flows between the ends that both complete clusters have, and returns one whose verdict differs. */
function changedFlow(before: Explainer, after: Explainer, random: Random): Flow | undefined {
  const pods = [...before.state.workloadEndpoints.values()].map(({ id }) => id.workload);
  const ends: FlowEnd[] = [
    ...pods.filter((pod) => after.state.endpointsOfWorkload(pod).length > 0).map((workload) => ({ workload })),
    ...NODES.filter((node) => [before, after].every(({ state }) => state.hostMetadata.has(node))).map((host) => ({
      host,
    })),
    ...ADDRESSES.map((address) => ({ address })),
  ];
  for (const source of ends)
    for (const destination of [...ends, { domain: "www.example.com" }])
      for (const traffic of source === destination ? [] : TRAFFIC) {
        if (random() >= FLOW_SHARE) continue;
        const flow = { source, destination, ...traffic };
        if (before.explain(flow).verdict !== after.explain(flow).verdict) return flow;
      }
  return undefined;
}

/** Tries the flows to a Service as `explain` does. Returns one for which all, some or none of the paths are allowed in only one state. */
function changedServiceFlow(states: readonly State[], versions: readonly (ServiceResource | undefined)[]) {
  const { metadata, status } = versions.find(Boolean) ?? assert.fail();
  const pods = [...(states[0]?.state.workloadEndpoints.values() ?? [])].map(({ id }) => id.workload);
  const flows: FlowText[] = [
    // Adding or deleting a cluster IP changes no verdict.
    ...(versions.every(Boolean) ? pods : []).map((from) => ({ from, to: `service:${metadata.namespace}/svc` })),
    ...ADDRESSES.map((from) => ({ from, to: status?.loadBalancer?.ingress?.[0]?.ip })),
  ].map((ends) => ({ ...ends, protocol: "tcp", port: 80 }));
  const resolvers = states.map(({ state, updates }) => {
    const ends = knownEnds(state, updates);
    return { ends, services: new Services(state, ends, updates) };
  });
  for (const flow of flows) {
    const results = resolvers.map(({ ends, services }, i) => {
      const exists = pods.includes(String(flow.from)) || versions[i]?.spec?.type === "LoadBalancer";
      const targets = services.targetsOf(flow);
      return (exists && "flows" in targets ? targets.flows : []).map((text) => {
        const parsed = parseFlow(text, ends);
        const backend = states[i]?.state.endpointsWithAddress(String(text.to))[0]?.id.workload;
        return { backend, isAllowed: "flow" in parsed && states[i]?.explain(parsed.flow).verdict === "allow" };
      });
    });
    // A pod can always reach itself, which says nothing about its replicas.
    if (results.flat().some(({ backend }) => backend === flow.from)) continue;
    const [a, b] = results.map((all) => (all.some((it) => it.isAllowed) ? all.every((it) => it.isAllowed) : "none"));
    if (a !== b) return flow;
  }
  return undefined;
}

/** Runs `diff` between two inputs. Each has the `common` resources and one of the two `versions`. */
function diff(common: readonly Resource[], versions: readonly Resource[][]): ReturnType<typeof runCli> {
  const [old = "", next = ""] = versions.map((version, i) => {
    const path = join(root, `${i}.json`);
    writeFileSync(path, JSON.stringify({ apiVersion: "v1", kind: "List", items: [...common, ...version] }));
    return path;
  });
  return runCli(["diff", "--against", old, "--prune", "-f", next, "-o", "json"]);
}

test("diff never reports no changes if a flow changes in the complete cluster", { timeout: 3_600_000 }, async (t) => {
  const changedKinds = new Set<string>();
  const counts = { changed: 0, seenOnlyByMissingPeers: 0 };
  for (let seed = SEED; seed < SEED + CLUSTERS || counts.changed < MIN_COMPARISONS; seed++) {
    assert.ok(counts.changed > 0 || seed < SEED + 200, "the generator changes no flow");
    const random = seededRandom(seed);
    const generators = clusterGenerators(random);
    const valid = (make: () => Resource): Resource => {
      const resource = make();
      return convertResources([resource]).problems.some(({ severity }) => severity === "error")
        ? valid(make)
        : resource;
    };
    // Choosing the kind first gives the rare kinds as many mutations as the common ones.
    const byKind = [...Map.groupBy(generators, (make) => `${make().apiVersion} ${make().kind}`)];
    const [kind, candidates] = byKind[seed % byKind.length] ?? assert.fail();
    const mutated = candidates[Math.floor(random() * candidates.length)] ?? assert.fail();
    const others = generators
      .filter((make) => make !== mutated)
      .map(valid)
      .filter((resource) => !resource.kind.endsWith("Policy") || random() < POLICY_SHARE);
    const original = valid(mutated);
    const isDeleted = random() < 0.15 && !["Namespace", "ServiceAccount", "Tier"].includes(original.kind);
    const versions = [[original], isDeleted ? [] : [withOnePartOf(original, valid(mutated), random) as Resource]];
    if (random() < 0.5) versions.reverse();
    const [before, after] = versions.map((version) => explainerOf([...others, ...version]));
    if (before === undefined || after === undefined) continue;
    const direct = changedFlow(before, after, random);
    const services = versions.map(([it]) => it as ServiceResource | undefined);
    const flow = direct ?? (original.kind === "Service" ? changedServiceFlow([before, after], services) : undefined);
    if (flow === undefined) continue;
    // Flows through a Service use the backends and nodes of the input. Its clients may be missing.
    const isOnPath = ({ kind, metadata: { namespace, labels } }: Resource): boolean =>
      direct === undefined &&
      (/^(Node|HostEndpoint)$/.test(kind) ||
        (kind === "Pod" &&
          services.some(
            (it) => it?.metadata.namespace === namespace && it?.spec?.selector?.["app"] === labels?.["app"],
          )));

    const share = [0, 0.3, 0.7][Math.floor(random() * 3)] ?? 0;
    const kept = others.filter(
      (resource) => !PEER_KINDS.includes(resource.kind) || random() < share || isOnPath(resource),
    );
    const { code, out, err } = await diff(kept, versions);
    const context = JSON.stringify({
      flow,
      verdicts: direct && [before, after].map((it) => it.explain(direct).verdict),
      versions,
    });
    assert.ok(code !== 0 && out !== "", `BULRUSH_SEED=${seed}: ${context}\n${out}${err}`);
    const { changes, members } = JSON.parse(out) as Comparison;
    // A change to the network's layout may be incomplete. A change to a policy, a Namespace or a set may not.
    if (code === 2) assert.match(original.kind, LAYOUT_KINDS, `BULRUSH_SEED=${seed}: ${out}`);
    const isPossible = (name: string): boolean => members[name]?.[0]?.isPossible === true;
    counts.changed++;
    changedKinds.add(kind);
    if (code === 1 && changes.every(({ from, to }) => isPossible(from) || isPossible(to)))
      counts.seenOnlyByMissingPeers++;
  }
  t.diagnostic(`seed ${SEED}: ${JSON.stringify(counts)}, kinds: ${[...changedKinds].join()}`);
  if (IS_LONG)
    assert.ok(
      counts.seenOnlyByMissingPeers >= CLUSTERS / 20 && changedKinds.size >= 8,
      "the generator covers too little",
    );
});

/** Each pair of peers differs in a label that the pods of a random cluster have, and {@link SUBJECT} has not. */
const PEER_CHANGES: Readonly<Record<string, readonly object[]>> = {
  "pod labels": ["web", "db"].map((app) => ({ selector: `app == '${app}'` })),
  "namespace labels": ["ops", "dev"].map((team) => ({ namespaceSelector: `team == '${team}'` })),
  "service account labels": ["ops", "dev"].map((team) => ({ serviceAccounts: { selector: `team == '${team}'` } })),
};
const SUBJECT = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { namespace: "own", name: "subject", labels: { subject: "" } },
  spec: { nodeName: "n0", containers: [{ name: "c" }] },
  status: { podIP: "10.0.2.1" },
};
const SUBJECT_NAMESPACE: Resource = { apiVersion: "v1", kind: "Namespace", metadata: { name: "own" } };
const COMPARISONS_PER_PEER_CHANGE = IS_LONG ? 100 : 1;

/** Returns a policy that allows {@link SUBJECT} only one peer in a direction. */
function policyAllowing(peer: object, direction: "Ingress" | "Egress"): Resource {
  const rules =
    direction === "Ingress"
      ? { ingress: [{ action: "Allow", source: peer }] }
      : { egress: [{ action: "Allow", destination: peer }] };
  const spec = { selector: "has(subject)", types: [direction], ...rules };
  return { apiVersion: "projectcalico.org/v3", kind: "GlobalNetworkPolicy", metadata: { name: "subject" }, spec };
}

/** Returns whether a flow between {@link SUBJECT} and the pod has another verdict in the second state. */
function isAffected({ metadata }: Resource, before: Explainer, after: Explainer): boolean {
  const subject = { workload: "own/subject" };
  const peer = { workload: `${metadata.namespace}/${metadata.name}` };
  const flows = [
    { source: peer, destination: subject, protocol: "tcp", port: 80 },
    { source: subject, destination: peer, protocol: "tcp", port: 80 },
  ];
  return flows.some((flow) => before.explain(flow).verdict !== after.explain(flow).verdict);
}

// Most of the changes above also affect an address or a pod of the input. These affect only pods that it lacks.
for (const [name, peers] of Object.entries(PEER_CHANGES))
  for (const direction of ["Ingress", "Egress"] as const)
    test(`diff reports a change of ${name} in an ${direction} rule if the input lacks every affected peer`, async () => {
      const versions = peers.map((peer) => [SUBJECT_NAMESPACE, SUBJECT, policyAllowing(peer, direction)]);
      let comparisons = 0;
      for (let seed = SEED; comparisons < COMPARISONS_PER_PEER_CHANGE; seed++) {
        assert.ok(comparisons > 0 || seed < SEED + 200, "the generator changes no flow");
        const random = seededRandom(seed);
        const generated = clusterGenerators(random).map((make) => make());
        const cluster = generated.filter(({ kind }) => ["Namespace", "ServiceAccount", "Pod"].includes(kind));
        const [before, after] = versions.map((version) => explainerOf([...cluster, ...version]));
        assert.ok(before !== undefined && after !== undefined, "a resource is invalid");
        const affected = cluster.filter((resource) => resource.kind === "Pod" && isAffected(resource, before, after));
        if (affected.length === 0) continue;
        const unaffected = cluster.filter((resource) => !affected.includes(resource));
        for (const kept of [[], new Choices(random).subset(unaffected)]) {
          const { code, out, err } = await diff(kept, versions);
          assert.equal(code, 1, `BULRUSH_SEED=${seed}: ${out}${err}`);
        }
        comparisons++;
      }
    });
