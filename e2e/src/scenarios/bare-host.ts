import { must } from "@bulrush/base";
import { parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import type { ExpectedProbe } from "../harness/lab/cells.ts";
import type { HostPlan } from "../harness/lab/plan.ts";
import { Lab } from "../harness/lab/lab.ts";
import { calico } from "../harness/resources.ts";
import type { Scenario } from "./scenario.ts";

const HOSTS: readonly [HostPlan, ...HostPlan[]] = [
  host("bare", "192.0.2.1"),
  host("peer1", "192.0.2.2"),
  host("peer2", "192.0.2.3"),
];
/** Ports on which every host listens. TCP 22 and outbound UDP 53 are failsafe ports. TCP 2379 is one only in a cluster. */
export const TCP_PORTS = [22, 2379, 80, 8080, 8081] as const;
const UDP_PORTS = [53, 5000] as const;

function host(name: string, address: string): HostPlan {
  return { name, addresses: [must(parseAddress(address), address)] };
}

const ENDPOINT: Resource = calico(
  "HostEndpoint",
  "bare-eth0",
  { node: "bare", interfaceName: "eth0" },
  { role: "bare" },
);

function policy(name: string, spec: object): Resource {
  return calico("GlobalNetworkPolicy", name, { selector: "role == 'bare'", ...spec });
}

const allowFrom = (peer: string, port: number): object => ({
  action: "Allow",
  protocol: "TCP",
  source: { nets: [peer === "peer1" ? "192.0.2.2/32" : "192.0.2.3/32"] },
  destination: { ports: [port] },
});

const normal = (peer: string): Resource =>
  policy("normal", {
    order: 10,
    types: ["Ingress", "Egress"],
    ingress: [allowFrom(peer, 80)],
    egress: [{ action: "Allow" }],
  });

/** Returns a `doNotTrack` policy for port 8080. Without connection tracking, replies need their own egress rule. */
function untracked(allowReplies: boolean): Resource {
  const replyRule = { action: "Allow", protocol: "TCP", source: { ports: [8080] } };
  return policy("untracked", {
    order: 5,
    types: ["Ingress", "Egress"],
    doNotTrack: true,
    applyOnForward: true,
    ingress: [allowFrom("peer1", 8080)],
    egress: allowReplies ? [replyRule] : [],
  });
}

const preDNAT: Resource = policy("pre-dnat", {
  order: 5,
  types: ["Ingress"],
  preDNAT: true,
  applyOnForward: true,
  ingress: [{ action: "Deny", source: { nets: ["192.0.2.2/32"] } }],
});

/** A set of resources and the connectivity expected under it. */
export interface Step {
  readonly name: string;
  readonly resources: readonly Resource[];
  /** Inbound TCP flows that must connect, as `peer:port`, in addition to the failsafe ports. */
  readonly open: readonly string[] | "everything";
  /** Whether the host can connect to ports other than the outbound failsafe ports. */
  readonly egressAllowed: boolean;
  /** Inbound flows, as `peer:port`, whose first packet is allowed but whose replies are dropped. */
  readonly repliesDropped?: readonly string[];
}

export const STEPS: readonly Step[] = [
  { name: "no resources", resources: [], open: "everything", egressAllowed: true },
  { name: "an endpoint without policy", resources: [ENDPOINT], open: [], egressAllowed: false },
  { name: "a normal policy", resources: [ENDPOINT, normal("peer1")], open: ["peer1:80"], egressAllowed: true },
  { name: "the policy is edited", resources: [ENDPOINT, normal("peer2")], open: ["peer2:80"], egressAllowed: true },
  {
    name: "an untracked policy is added",
    resources: [ENDPOINT, normal("peer2"), untracked(true)],
    open: ["peer2:80", "peer1:8080"],
    egressAllowed: true,
  },
  {
    name: "an untracked policy without an egress rule drops replies",
    resources: [ENDPOINT, normal("peer2"), untracked(false)],
    open: ["peer2:80"],
    egressAllowed: true,
    repliesDropped: ["peer1:8080"],
  },
  {
    name: "a pre-DNAT policy overrides the normal policy",
    resources: [ENDPOINT, normal("peer1"), preDNAT],
    open: [],
    egressAllowed: true,
  },
  {
    name: "the pre-DNAT policy is deleted",
    resources: [ENDPOINT, normal("peer1")],
    open: ["peer1:80"],
    egressAllowed: true,
  },
  { name: "all policies are deleted", resources: [ENDPOINT], open: [], egressAllowed: false },
  { name: "the endpoint is deleted", resources: [], open: "everything", egressAllowed: true },
];

function expectations(lab: Lab, { open, egressAllowed }: Step): ExpectedProbe[] {
  const expected: ExpectedProbe[] = [];
  for (const peer of ["peer1", "peer2"]) {
    for (const port of TCP_PORTS) {
      const isFailsafe = port === 22;
      const isOpen = open === "everything" || isFailsafe || open.includes(`${peer}:${port}`);
      expected.push(lab.probe(peer, "bare", "TCP", port, isOpen));
    }
    expected.push(lab.probe(peer, "bare", "UDP", 5000, open === "everything"));
    expected.push(
      lab.probe("bare", peer, "TCP", 8081, egressAllowed),
      lab.probe("bare", peer, "UDP", 5000, egressAllowed),
    );
    // Outbound failsafe ports are always open.
    expected.push(lab.probe("bare", peer, "UDP", 53, true), lab.probe("bare", peer, "TCP", 2379, egressAllowed));
  }
  return expected;
}

export const bareHost: Scenario = {
  name: "bare-host",
  summary: "A standalone agent enforces normal, untracked and pre-DNAT policy and failsafe ports on a host endpoint",
  async run({ quick, progress }) {
    const lab = new Lab({ typhas: 0, hosts: HOSTS });
    let probes = 0;
    const rounds = quick ? 1 : 3;
    try {
      for (const { namespace } of lab.network.hosts) {
        for (const port of TCP_PORTS) lab.prober.serve(namespace, "TCP", port);
        for (const port of UDP_PORTS) lab.prober.serve(namespace, "UDP", port);
      }
      lab.disableForwarding();
      lab.write([]);
      lab.startAgent();
      for (let round = 1; round <= rounds; round++) {
        for (const step of STEPS) {
          lab.write(step.resources);
          const expected = expectations(lab, step);
          await lab.waitForVerdicts(step.name, expected);
          probes += expected.length;
          progress(`round ${round}: ${step.name}: ${expected.length} probes passed`);
        }
      }
      // The ruleset must survive a crash and restart of the agent.
      const last = must(STEPS[4], "a step");
      lab.write(last.resources);
      await lab.waitForVerdicts(last.name, expectations(lab, last));
      await lab.restartAgent();
      await lab.waitForVerdicts("the agent was killed and restarted", expectations(lab, last));
    } finally {
      await lab.stop();
    }
    return { steps: STEPS.length * rounds + 2, probes };
  },
};
