import type { Resource } from "@bulrush/model";
import { randomRule, type Vocabulary } from "@bulrush/model/testing";
import { Choices } from "@bulrush/testkit";
import { EDGE_CASES, type EdgeCaseValues } from "./edge-case-values.ts";

/** Returns a random number in [0, 1). */
type Random = () => number;

const CALICO = "projectcalico.org/v3";

const RULES: Vocabulary = {
  values: {
    nets: EDGE_CASES.net,
    ports: (choices) => choices.many(18, () => choices.pick(EDGE_CASES.port)),
    selector: EDGE_CASES.selector,
    protocol: EDGE_CASES.protocol,
    type: EDGE_CASES.number,
    code: [...EDGE_CASES.number, null],
    services: [{ name: "s", namespace: "x" }],
    annotations: [{ "a b": "x".repeat(300), é: '"\n' }],
  },
  chances: { icmp: 0.2, notICMP: 0.1, nets: 0.4, ipVersion: 0.3, notProtocol: 0.2, domains: 0.03, http: 0.03 },
  isUnchecked: true,
};

/** Generates resources for a node "host" whose fields have random edge-case and invalid values. */
export function edgeCaseHost(random: Random): Resource[] {
  const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)] as T;
  const some = <T>(count: number, make: (i: number) => T): T[] =>
    Array.from({ length: Math.floor(random() * (count + 1)) }, (_, i) => make(i));
  /** Builds an object in which each field is present with its given probability. */
  const fields = (generators: Readonly<Record<string, readonly [chance: number, make: () => unknown]>>): object =>
    Object.fromEntries(
      Object.entries(generators).flatMap(([name, [chance, make]]) => (random() < chance ? [[name, make()]] : [])),
    );
  const valueOf = (kind: keyof EdgeCaseValues) => (): unknown => pick<unknown>(EDGE_CASES[kind]);
  const list = (kind: keyof EdgeCaseValues, count: number) => (): unknown[] => some(count, valueOf(kind));
  const resource = (kind: string, name: string, spec: object, metadata: object = {}, apiVersion = CALICO): Resource =>
    ({ apiVersion, kind, metadata: { name, ...metadata }, spec }) as Resource;

  const rule = (direction: "ingress" | "egress") => (): object =>
    randomRule(new Choices(random), "GlobalNetworkPolicy", direction, RULES);
  const qos = (values: readonly unknown[]): object =>
    fields(
      Object.fromEntries(
        ["ingressPacketRate", "egressPacketRate", "ingressPacketBurst", "ingressMaxConnections", "dscp"].map((name) => [
          name,
          [0.4, () => pick(values)],
        ]),
      ),
    );
  const workload = (i: number): Resource =>
    resource(
      "WorkloadEndpoint",
      `host-k8s-p${i}-eth0`,
      {
        node: "host",
        orchestrator: "k8s",
        pod: `p${i}`,
        endpoint: "eth0",
        interfaceName: pick(EDGE_CASES.interfaceName),
        ipNetworks: some(3, valueOf("address")),
        ports: [
          { name: pick(EDGE_CASES.name), port: pick(EDGE_CASES.number), protocol: pick(EDGE_CASES.protocol) },
        ].filter(() => random() < 0.2),
        ...fields({
          mac: [0.3, () => pick(["", "aa:bb:cc:dd:ee:ff", "AA-BB-CC-DD-EE-FF", "x"])],
          qosControls: [0.6, () => qos(EDGE_CASES.number)],
          allowSpoofedSourcePrefixes: [0.2, list("net", 2)],
          ipNATs: [0.3, () => [{ internalIP: "10.0.0.1", externalIP: pick(["1.1.1.1", "::2", "0.0.0.0"]) }]],
        }),
      },
      { namespace: "x", labels: { app: pick(["a", "b"]) } },
    );
  const pod = (i: number): Resource => {
    const controls = Object.entries(qos(EDGE_CASES.quantity)).map(([name, value]) => [
      `qos.projectcalico.org/${name}`,
      value,
    ]);
    const address = pick(["10.0.0.1", "10.0.0.3", "fd00::1", "0.0.0.0", "::", "x"]);
    return {
      ...resource(
        "Pod",
        pick([`a${i}`, `b-${"x".repeat(60)}`, "e.f"]),
        {
          nodeName: "host",
          containers: [{ name: "c", ports: [{ name: "named", containerPort: pick(EDGE_CASES.number) }] }],
        },
        { namespace: "x", labels: { app: "a" }, annotations: Object.fromEntries(controls) },
        "v1",
      ),
      status: { phase: "Running", podIP: address, podIPs: [{ ip: address }] },
    };
  };
  const hostEndpoint = (i: number): Resource =>
    resource(
      "HostEndpoint",
      `h${i}`,
      { node: "host", interfaceName: pick(EDGE_CASES.interfaceName), expectedIPs: pick([[], ["10.0.0.9"]]) },
      { labels: { app: "a" }, annotations: { "qos.projectcalico.org/dscp": pick(EDGE_CASES.quantity) } },
    );
  const policy = (i: number): Resource => {
    const isGlobal = random() < 0.7;
    const kind = isGlobal ? pick([undefined, "doNotTrack", "preDNAT", "applyOnForward"]) : undefined;
    const isIngress = kind === "preDNAT";
    return resource(
      isGlobal ? "GlobalNetworkPolicy" : "NetworkPolicy",
      `${pick(EDGE_CASES.name)}${i}`,
      {
        tier: pick(["default", "first", "nowhere"]),
        order: pick([...EDGE_CASES.number, null]),
        selector: pick(EDGE_CASES.selector),
        types: isIngress ? ["Ingress"] : ["Ingress", "Egress"],
        ingress: some(4, rule("ingress")),
        egress: isIngress ? [] : some(3, rule("egress")),
        ...(kind !== undefined && { applyOnForward: true, [kind]: true }),
      },
      isGlobal ? {} : { namespace: "x" },
    );
  };
  return [
    resource("Namespace", "x", {}, {}, "v1"),
    resource("Tier", "first", { order: pick(EDGE_CASES.number), defaultAction: pick(["Deny", "Pass"]) }),
    resource("GlobalNetworkSet", "s", { nets: some(6, valueOf("net")) }, { labels: { app: "a" } }),
    resource("IPPool", "pool", { cidr: pick(EDGE_CASES.net), natOutgoing: true, vxlanMode: "Always" }),
    resource("BGPConfiguration", "default", { serviceClusterIPs: some(3, () => ({ cidr: pick(EDGE_CASES.net) })) }),
    ...some(5, workload),
    ...some(4, pod),
    ...some(3, hostEndpoint),
    ...some(6, policy),
  ];
}
