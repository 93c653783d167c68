import assert from "node:assert/strict";
import { test } from "node:test";
import { must, seededRandom } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import { applyDefaults, type Resource, type ServiceResource } from "@bulrush/model";
import { randomSpec } from "@bulrush/model/testing";
import type { FlowPeer, RecordedFlow } from "@bulrush/proto/flows";
import { testFlow } from "@bulrush/proto/testing";
import { Choices, IS_LONG, SEED } from "@bulrush/testkit";
import { Explainer, selectedSlices, StoredServices } from "@bulrush/verdict";
import { replayChange } from "./change-replay.ts";
import { Replayer } from "./replayer.ts";

const CLUSTERS = IS_LONG ? 2000 : 12;

function object(kind: string, id: string, spec?: object, labels = {}): Resource {
  const [name = "", namespace] = id.split("/").reverse();
  const apiVersion = /^(?:Pod|Namespace|Service.*)$/.test(kind) ? "v1" : "projectcalico.org/v3";
  return applyDefaults({
    apiVersion,
    kind,
    metadata: { name, labels, ...(namespace && { namespace }) },
    ...(spec && { spec }),
  });
}

function workload(id: string, address: string, fields: Partial<FlowPeer> = {}): FlowPeer {
  const [namespace = "", name = ""] = id.split("/");
  const labels = { labels: { app: name }, namespaceLabels: { team: namespace } };
  return { kind: "workload", namespace, name, address, node: "n1", serviceAccount: "default", ...labels, ...fields };
}

function podOf({ namespace, name, node, labels, ports = [], serviceAccount, address }: FlowPeer): Resource {
  const containers = [{ name: "c", ports: ports.map(({ name, port }) => ({ name, containerPort: port })) }];
  const spec = { nodeName: node, serviceAccountName: serviceAccount, containers };
  return { ...object("Pod", `${namespace}/${name}`, spec, labels), status: { podIP: address } };
}

function flowOf(source: FlowPeer, destination: FlowPeer, fields: Partial<RecordedFlow> = {}): RecordedFlow {
  return testFlow(source, destination, { firstMs: 1, lastMs: 1, node: "n1", ...fields });
}

function stateOf(...resources: Resource[]) {
  const pods = [
    ...new StoredServices(convertResources(resources.filter(({ kind }) => kind === "Pod")).updates).pods.values(),
  ].flat();
  const slices = resources.flatMap((each) =>
    each.kind === "Service" ? selectedSlices(each as ServiceResource, pods) : [],
  );
  const { updates, problems } = convertResources([...resources, ...slices]);
  assert.deepEqual(
    problems.filter(({ severity }) => severity === "error"),
    [],
  );
  return { updates };
}

function randomPolicy(d: Choices, name: string, nets: readonly string[]): Resource {
  const values = {
    action: ["Allow", "Allow", "Allow", "Deny", "Pass", "Log"],
    protocol: ["TCP", "TCP", "TCP", "TCP", nets[0]?.includes(":") ? "ICMPv6" : "ICMP"],
    "icmp.type": [8],
    selector: ["all()", "app == 'a'", "app != 'b'", "has(app)"],
    namespaceSelector: ["team == 'x'", "projectcalico.org/name == 'y'"],
    serviceAccountSelector: ["role == 'admin'"],
    "serviceAccounts.selector": ["role == 'admin'"],
    "serviceAccounts.names": ["admin"],
    services: [{ namespace: "x", name: "s" }],
    nets,
    ports: [80, "http"],
    order: [0, 1, 2, 3, 4],
  };
  const chances = {
    ingress: 1,
    egress: 1,
    "spec.types": 0,
    protocol: 0.5,
    selector: 0.2,
    nets: 0.1,
    "source.ports": 0.08,
    "source.notPorts": 0.08,
  };
  const kind = d.pick(["NetworkPolicy", "GlobalNetworkPolicy"] as const);
  const spec = randomSpec(d, kind, { values, chances, maxLength: 4 });
  return object(kind, kind === "NetworkPolicy" ? `${d.pick(["x", "y"])}/${name}` : name, spec);
}

test("a replay agrees with the verdicts of the real pods, after other pods took their addresses", (t) => {
  const counts = { allow: 0, deny: 0, unknown: 0, broken: 0 };
  for (let seed = SEED; seed < SEED + CLUSTERS; seed++) {
    const d = new Choices(seededRandom(seed));
    const ipVersion = d.pick([4, 6] as const);
    const ip = (n: number): string => (ipVersion === 4 ? `10.0.0.${n}` : `fd00::${n}`);
    const net = (n: number): string => `${ip(n)}/${ipVersion === 4 ? 30 : 126}`;
    const randomPods = (prefix: string): FlowPeer[] =>
      [1, 2, 3, 4].map((n) =>
        workload(`${d.pick(["x", "y"])}/${prefix}${n}`, ip(n), {
          node: d.pick(["n1", "n2"]),
          labels: { app: d.pick(["a", "b"]) },
          serviceAccount: d.pick(["default", "admin"]),
          ports: [{ name: "http", protocol: "tcp", port: d.pick([80, 81]) }],
        }),
      );
    const [pods, successors] = [randomPods("old"), randomPods("new").map(podOf)];
    const host: FlowPeer = { kind: "node", name: "n1", node: "n1", address: ip(9) };
    const owners = ["x", "y"].flatMap((team) => [
      object("Namespace", team, undefined, { team }),
      ...["default", "admin"].map((role) => object("ServiceAccount", `${team}/${role}`, undefined, { role })),
    ]);
    const shared = [
      object("Service", "x/s", { selector: { app: "a" }, ports: [{ port: 8, targetPort: "http" }] }),
      object("GlobalNetworkSet", "set", { nets: [net(4)] }, { app: "a" }),
      object("HostEndpoint", "h", {
        node: "n1",
        interfaceName: "*",
        expectedIPs: [ip(9)],
        profiles: ["projectcalico-default-allow"],
      }),
      randomPolicy(d, "p", [net(0)]),
    ];
    const kept = d.chance(0.5) ? owners : [];
    const version = () => {
      const resources = [...shared, randomPolicy(d, "q", [net(0)])];
      const oracle = new Explainer();
      oracle.update(stateOf(...resources, ...owners, ...pods.map(podOf)).updates);
      return { oracle, state: stateOf(...resources, ...kept, ...successors) };
    };
    const [before, after] = [version(), version()];
    const replayer = new Replayer(after.state);
    const isBroken = new Map<RecordedFlow, boolean>();
    for (const local of [...pods, host])
      for (const remote of [...pods, host, { kind: "external", name: ip(5), address: ip(5) } as const]) {
        const direction = seed % 2 ? "egress" : "ingress";
        const [source, destination] = direction === "egress" ? [local, remote] : [remote, local];
        const packet = d.chance(0.2)
          ? { protocol: "icmp", icmp: { type: 8, code: 0 } }
          : { protocol: "tcp", port: d.pick([80, 81]) };
        const flow = flowOf(source, destination, { ...packet, direction, ipVersion, node: must(local.node, "node") });
        const real = {
          ...packet,
          sourcePort: d.pick([80, 50_000]),
          source: { address: source.address },
          destination: { address: destination.address },
        };
        const truth = after.oracle.explain(real);
        if (before.oracle.explain(real).verdict === "allow") isBroken.set(flow, truth.verdict === "deny");

        const own = [truth[direction] ?? [], local.node === "n1" ? (truth.hosts ?? []) : []].flat();
        const hides = remote.kind === "workload" && remote !== local && local !== host && d.chance(0.2);
        const hidden = {
          kind: "hidden",
          name: "",
          address: "",
          namespace: "namespace" in remote ? remote.namespace : "",
        };
        const { verdict, matches } = replayer.replay(
          hides ? { ...flow, [remote === source ? "source" : "destination"]: hidden } : flow,
        );
        const context = `seed ${seed}: ${JSON.stringify({ flow, hides })}`;
        counts[verdict]++;
        if (verdict !== "unknown")
          assert.equal(
            verdict === "deny",
            own.some((side) => side.verdict === "deny"),
            context,
          );
        const ids = (list: readonly { policy: string; rule: number | null }[]) =>
          new Set(list.flatMap(({ policy, rule }) => (policy.startsWith("profile/") ? [] : `${policy} ${rule}`)));
        const matched = ids(own.flatMap(({ steps }) => steps.filter(({ outcome }) => outcome === "matched")));
        assert.ok(matched.isSubsetOf(ids(matches)), context);
        assert.ok(matched.isSupersetOf(ids(matches.filter(({ isCertain }) => isCertain))), context);
      }
    const { broken, unknown } = replayChange(before.state, after.state, [...isBroken.keys()]);
    counts.broken += broken.length;
    for (const [flow, expected] of isBroken)
      if (!unknown.some((each) => each.flow === flow))
        assert.equal(
          broken.some((each) => each.flow === flow),
          expected,
          `seed ${seed}: ${JSON.stringify(flow)}`,
        );
  }
  t.diagnostic(`${CLUSTERS} clusters from seed ${SEED}: ${JSON.stringify(counts)}`);
  assert.ok(counts.allow > 0 && counts.deny > 0);
  if (IS_LONG) assert.ok(counts.unknown > 0 && counts.unknown < counts.deny / 2 && counts.broken > CLUSTERS);
});

const WEB = workload("shop/web", "10.0.0.1");
const DB = workload("shop/db", "10.0.0.2", { node: "n2" });
const AT_DB = { direction: "ingress", node: "n2" } as const;
const dbAllows = (source: object): Resource =>
  object("NetworkPolicy", "shop/db", {
    selector: "app == 'db'",
    ingress: [{ action: "Allow", protocol: "TCP", source }],
  });

function effects(before: Resource[], after: Resource[], ...flows: RecordedFlow[]): string[] {
  const { broken, unknown } = replayChange(stateOf(...before), stateOf(...after), flows);
  return [...broken.map(({ from, to, count }) => `${from} ${to} ${count}`), ...unknown.map(() => "unknown")];
}

test("counts a connection once, and not if it was denied in the record or the baseline", () => {
  const flows = [flowOf(WEB, DB, { count: 3 }), flowOf(WEB, DB, { ...AT_DB, count: 3 })];
  const denyAll = object("NetworkPolicy", "shop/all", { types: ["Ingress", "Egress"] });
  assert.deepEqual(effects([], [denyAll], ...flows), ["shop/web shop/db 3"]);
  assert.deepEqual(effects([dbAllows({ selector: "has(x)" })], [denyAll], ...flows), []);
  assert.deepEqual(
    effects([], [denyAll], flowOf(WEB, DB, { decision: { ...flowOf(WEB, DB).decision, verdict: "deny" } })),
    [],
  );
});

test("applies a change of a workload's or a namespace's labels to recorded pods", () => {
  const policy = dbAllows({ selector: "app == 'web'", namespaceSelector: "team == 'shop'" });
  for (const change of [podOf({ ...WEB, labels: {} }), object("Namespace", "shop")])
    assert.deepEqual(effects([policy, podOf(WEB)], [policy, change], flowOf(WEB, DB)), ["shop/web shop/db 1"]);
  assert.deepEqual(effects([], [policy], flowOf(WEB, DB)), []);
});

test("judges a masqueraded connection by the source that the destination saw", () => {
  const sent = flowOf(WEB, DB, { service: { address: "192.0.2.1", port: 30_080 } });
  const received = flowOf({ kind: "node", name: "n1", address: "192.0.2.1" }, DB, AT_DB);
  assert.deepEqual(effects([], [dbAllows({ nets: ["192.0.2.0/24"] })], sent, received), []);
  assert.deepEqual(effects([], [dbAllows({ selector: "all()" })], sent, received), ["node:n1 shop/db 1"]);
});

test("reports an unknown only if the change depends on it", () => {
  const hidden = flowOf({ kind: "hidden", name: "", namespace: "ops", address: "" }, DB, AT_DB);
  const unnamed = flowOf({ kind: "unknown", name: "10.0.0.7", address: "10.0.0.7" }, DB, AT_DB);
  const byLabel = dbAllows({ namespaceSelector: "all()", selector: "has(x)" });
  for (const [policy, flow] of [
    [byLabel, hidden],
    [byLabel, unnamed],
    [dbAllows({ ports: [53] }), flowOf(WEB, DB)],
  ] as const) {
    assert.deepEqual(effects([], [policy], flow), ["unknown"]);
    assert.deepEqual(effects([policy], [policy], flow), []);
  }
  assert.deepEqual(effects([], [dbAllows({ namespaceSelector: "projectcalico.org/name == 'ops'" })], hidden), []);
  assert.deepEqual(effects([], [object("NetworkPolicy", "ops/all", { types: ["Egress"] })], hidden), ["unknown"]);
  assert.deepEqual(effects([], [], flowOf(WEB, DB, { protocol: "bogus" })), ["unknown"]);
});

test("matches domain rules by the recorded name or Service", () => {
  const egress = [{ action: "Allow", destination: { domains: ["*.example.com", "db.shop.svc.cluster.local"] } }];
  const policy = object("NetworkPolicy", "shop/web", { selector: "app == 'web'", egress });
  const site = flowOf(WEB, { kind: "external", name: "203.0.113.1", address: "203.0.113.1" });
  const viaService = flowOf(WEB, DB, { service: { name: "shop/db", address: "10.96.0.9", port: 80 } });
  const nameless = flowOf(WEB, { kind: "external", name: "203.0.113.2", address: "203.0.113.2" });
  const flows = [nameless, site, { ...site, domain: "a.example.com" }, { ...site, domain: "example.org" }, viaService];
  assert.deepEqual(effects([], [policy], ...flows, flowOf(WEB, DB, AT_DB)), ["shop/web example.org 1", "unknown"]);
});
