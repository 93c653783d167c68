import { GATE_POLICY } from "./fixture.ts";

/** Flows that may reach the pod `edge/gate`, each as "CLIENT PORT". All other flows are denied. */
type AllowedFlows = readonly ("alice 8080" | "alice 8081" | "bob 8080" | "bob 8081")[];

/** Invalid manifest files and their expected effect. */
export interface BadManifest {
  readonly name: string;
  /** File contents to write to the manifest directory, by file name. Overwritten files are restored after the test. */
  readonly files: Readonly<Record<string, string | Buffer>>;
  /** Patterns for the problems that must appear in Typha's admin API and log. */
  readonly expectedProblems: readonly RegExp[];
  /** Flows expected to be allowed while the files exist. Defaults to `DEFAULT_ALLOWED_FLOWS`. */
  readonly allowedFlows?: AllowedFlows;
}

/** Probed flows that `GATE_POLICY` allows when no invalid manifest is present. */
export const DEFAULT_ALLOWED_FLOWS: AllowedFlows = ["alice 8080"];

const POLICY_HEADER = "apiVersion: projectcalico.org/v3\nkind: NetworkPolicy\nmetadata: {name: bad, namespace: edge}\n";

/** Returns a policy manifest with one ingress rule, ordered before `GATE_POLICY`. */
function earlyPolicy(rule: string, extraFields = ""): string {
  return `${POLICY_HEADER}spec:\n  order: 5\n  selector: name == 'gate'\n  types: [Ingress]\n${extraFields}  ingress:\n  - ${rule}\n`;
}

const ALLOW = "action: Allow";
const TCP_8080 = "protocol: TCP, destination: {ports: [8080]}";

/** Returns deeply nested empty arrays, which can overflow the stack of a YAML or JSON parser. */
function nested(levels: number): string {
  return `${"[".repeat(levels)}${"]".repeat(levels)}`;
}

function garbage(bytes: number): Buffer {
  let state = 1;
  return Buffer.from(Array.from({ length: bytes }, () => (state = (state * 48_271) % 0x7fffffff) & 0xff));
}

const ALIASES = ["a: &a [x, x, x, x, x, x, x, x, x]"]
  .concat("bcdefghi".split("").map((name, i) => `${name}: &${name} [${`*${"abcdefgh"[i]}, `.repeat(9)}]`))
  .join("\n");

/** Test cases for invalid manifests. None may affect traffic to a pod other than `edge/gate`. */
export const BAD_MANIFESTS: readonly BadManifest[] = [
  {
    name: "malformed YAML",
    files: { "broken.yaml": "kind: NetworkPolicy\n  metadata: [\n" },
    expectedProblems: [/^broken\.yaml:\d+: Cannot read this document: /],
  },
  {
    name: "truncated JSON",
    files: { "half.json": '{"apiVersion": "v1", "kind": "List", "items": [{"apiVersion": "v1"' },
    expectedProblems: [/^half\.json:1: Cannot read this document: /],
  },
  {
    name: "unknown kinds",
    files: {
      "kind.yaml": `${POLICY_HEADER.replace("kind: NetworkPolicy", "kind: NetworkPolicies")}---\napiVersion: apps/v1\nkind: Deployment\n`,
    },
    expectedProblems: [
      /^kind\.yaml:2: .*kind: Unknown kind "NetworkPolicies"/,
      /^kind\.yaml:6.*Unknown kind "Deployment".*ignored/,
    ],
  },
  {
    name: "an allow rule with an invalid CIDR matches nothing",
    files: { "allow.yaml": earlyPolicy(`{${ALLOW}, source: {nets: [10.0.0.0/8, 10.65.0.0/99]}}`) },
    expectedProblems: [
      /^allow\.yaml:1: NetworkPolicy edge\/bad: spec\.ingress\[0\]\.source\.nets\[1\]: .*10\.65\.0\.0\/99.*closed/,
    ],
  },
  {
    name: "a deny rule with an invalid CIDR denies all traffic that its other fields match",
    files: { "deny.yaml": earlyPolicy(`{action: Deny, ${TCP_8080}, source: {nets: [1.2.3]}}`) },
    expectedProblems: [/^deny\.yaml:1: NetworkPolicy edge\/bad: spec\.ingress\[0\]\.source\.nets\[0\]: .*closed/],
    allowedFlows: [],
  },
  {
    name: "an invalid CIDR in notNets of an allow rule",
    files: { "not-allow.yaml": earlyPolicy(`{${ALLOW}, source: {notNets: [10.65.1.22/x]}}`) },
    expectedProblems: [/^not-allow\.yaml:1: NetworkPolicy edge\/bad: spec\.ingress\[0\]\.source\.notNets\[0\]/],
  },
  {
    name: "an invalid CIDR in notNets of a deny rule",
    files: { "not-deny.yaml": earlyPolicy("{action: Deny, source: {notNets: [everything]}}") },
    expectedProblems: [/^not-deny\.yaml:1: NetworkPolicy edge\/bad: spec\.ingress\[0\]\.source\.notNets\[0\]/],
    allowedFlows: [],
  },
  {
    name: "a new policy with an unparsable selector fails closed for its namespace",
    files: { "selector.yaml": earlyPolicy(ALLOW).replace("name == 'gate'", "name = gate") },
    expectedProblems: [/^selector\.yaml:1: NetworkPolicy edge\/bad: spec\.selector: .*closed/],
  },
  {
    name: "an unparsable selector of a new policy that denies",
    files: { "selector.yaml": earlyPolicy(`{action: Deny, ${TCP_8080}}`).replace("name == 'gate'", "has(") },
    expectedProblems: [/^selector\.yaml:1: NetworkPolicy edge\/bad: spec\.selector: .*closed/],
    allowedFlows: [],
  },
  {
    name: "an unparsable selector in an allow rule",
    files: { "rule.yaml": earlyPolicy(`{${ALLOW}, source: {selector: "name in {'bob'"}}`) },
    expectedProblems: [/^rule\.yaml:1: NetworkPolicy edge\/bad: spec\.ingress\[0\]\.source\.selector/],
  },
  {
    name: "a global policy with an unparsable selector fails closed without interrupting allowed flows",
    files: {
      "global.yaml": earlyPolicy(ALLOW)
        .replace("NetworkPolicy", "GlobalNetworkPolicy")
        .replace(", namespace: edge", "")
        .replace("name == 'gate'", "name = gate"),
    },
    expectedProblems: [/^global\.yaml:1: GlobalNetworkPolicy bad: spec\.selector: .*closed/],
  },
  {
    name: "a policy with an unknown field allows nothing and overrides no other policy",
    files: { "field.yaml": earlyPolicy(ALLOW, "  ingres: []\n") },
    expectedProblems: [/^field\.yaml:1: NetworkPolicy edge\/bad: spec\.ingres: Unknown field.*closed/],
  },
  {
    name: "a Kubernetes policy with an invalid operator",
    files: {
      "k8s.yaml": `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: bad, namespace: edge}
spec: {podSelector: {matchExpressions: [{key: name, operator: Like, values: [gate]}]}, ingress: [{}]}
`,
    },
    expectedProblems: [/^k8s\.yaml:1: NetworkPolicy edge\/bad: spec\.podSelector.*closed/],
  },
  {
    name: "a tier with a non-numeric order is evaluated first and allows nothing",
    files: {
      "tier.yaml": `apiVersion: projectcalico.org/v3
kind: Tier
metadata: {name: early}
spec: {order: first}
---
${earlyPolicy(ALLOW, "  tier: early\n")}`,
    },
    expectedProblems: [/^tier\.yaml:1: Tier early: spec\.order: .*"first".*closed/],
  },
  {
    name: "a policy that becomes invalid keeps its last valid version",
    files: { "gate.yaml": GATE_POLICY.replace("name == 'alice'", "name == 'bob' ||").replace("100", "many") },
    expectedProblems: [
      /^gate\.yaml:1: NetworkPolicy edge\/gate: spec\.ingress\[0\]\.source\.selector: .*keeping the last good version/,
      /^gate\.yaml:1: NetworkPolicy edge\/gate: spec\.order: .*keeping the last good version/,
    ],
  },
  {
    name: "a file that becomes malformed keeps its last valid contents",
    files: { "gate.yaml": `${GATE_POLICY}  - {action: Allow\n` },
    expectedProblems: [/^gate\.yaml:\d+: Cannot read.*keeping the last valid contents of the file/],
  },
  {
    name: "a valid policy with a misspelled API group",
    files: { "gate.yaml": GATE_POLICY.replace("projectcalico.org", "project-calico.org") },
    expectedProblems: [
      /^gate\.yaml:2: NetworkPolicy edge\/gate: kind: Unknown kind.*keeping the last valid contents of the file/,
    ],
  },
  {
    name: "a List with a misspelled items field",
    files: { "gate.yaml": `apiVersion: v1\nkind: List\nitem:\n- ${GATE_POLICY.replaceAll("\n", "\n  ")}` },
    expectedProblems: [/^gate\.yaml:1: List: items: Expected a list; keeping the last valid contents of the file/],
  },
  {
    name: "a valid file overwritten with binary garbage",
    files: { "gate.yaml": garbage(100_000) },
    expectedProblems: [/^gate\.yaml: Not UTF-8 text; keeping the last valid contents of the file/],
  },
  {
    name: "one object in two files",
    files: { "zz.yaml": GATE_POLICY.replace("source: {selector: name == 'alice'}", "source: {}") },
    expectedProblems: [/^zz\.yaml:1: NetworkPolicy edge\/gate: Already defined in gate\.yaml:1; ignored/],
  },
  {
    name: "a file of 20 MB",
    files: { "huge.yaml": Buffer.alloc(20_000_000, `# ${POLICY_HEADER}`) },
    expectedProblems: [/^huge\.yaml: File size is 20000000 bytes, limit is 16777216/],
  },
  {
    name: "binary garbage",
    files: { "garbage.yaml": garbage(50_000), "garbage.json": garbage(5000) },
    expectedProblems: [/^garbage\.yaml: Not UTF-8 text/, /^garbage\.json: Not UTF-8 text/],
  },
  {
    name: "excessive nesting and exponential alias expansion",
    files: { "deep.yaml": `a: ${nested(3000)}`, "deep.json": nested(100_000), "aliases.yaml": ALIASES },
    expectedProblems: [
      /^deep\.yaml:1: Cannot read this document/,
      /^deep\.json:1: Cannot read this document: The value is nested too deeply/,
      /^aliases\.yaml:\d+: Cannot read this document: .*alias/,
    ],
  },
  {
    name: "invalid settings and non-policy resources",
    files: {
      "config.yaml": `apiVersion: projectcalico.org/v3
kind: FelixConfiguration
metadata: {name: default}
spec: {logSeverityScreen: Loud, iptablesRefreshInterval: soon, interfacePrefix: 5, failsafeInboundHostPorts: all}
`,
      "ready.yaml": `apiVersion: projectcalico.org/v3
kind: ClusterInformation
metadata: {name: default}
spec: {datastoreReady: perhaps}
`,
      "pool.yaml": `apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: bad}
spec: {cidr: 10.65.0.0/99, ipipMode: Sometimes}
`,
      "node.yaml": `apiVersion: projectcalico.org/v3
kind: Node
metadata: {name: host-x}
spec: {bgp: {ipv4Address: nowhere}}
`,
      "pod.yaml": `apiVersion: v1
kind: Pod
metadata: {name: bad, namespace: edge, labels: {name: alice}}
spec: {nodeName: host-a, containers: []}
status: {phase: Running, podIPs: [{ip: 10.65.1.999}]}
`,
      "endpoint.yaml": `apiVersion: projectcalico.org/v3
kind: HostEndpoint
metadata: {name: bad}
spec: {interfaceName: eth0, expectedIPs: [here]}
`,
      "namespace.yaml": `apiVersion: v1
kind: Namespace
metadata: {name: bad, labels: {open: true}}
`,
      "profile.yaml": `apiVersion: projectcalico.org/v3
kind: Profile
metadata: {name: bad}
spec: {ingress: [{action: Allow, source: {selector: "name ="}}]}
`,
    },
    expectedProblems: [
      /^config\.yaml:1: FelixConfiguration default: spec\.interfacePrefix: .*5/,
      /^config\.yaml:1: FelixConfiguration default: spec\.iptablesRefreshInterval: .*"soon"/,
      /^config\.yaml:1: FelixConfiguration default: spec\.failsafeInboundHostPorts/,
      /^ready\.yaml:1: ClusterInformation default: spec\.datastoreReady: .*"perhaps"/,
      /^pool\.yaml:1: IPPool bad: .*10\.65\.0\.0\/99/,
      /^node\.yaml:1: Node host-x: .*nowhere/,
      /^pod\.yaml:1: Pod edge\/bad: .*10\.65\.1\.999/,
      /^endpoint\.yaml:1: HostEndpoint bad: spec\.node/,
      /^namespace\.yaml:3: Namespace bad: metadata\.labels\.open: Expected a quoted string/,
      /^profile\.yaml:1: Profile bad: spec\.ingress\[0\]\.source\.selector/,
    ],
  },
  {
    name: "values that agents cannot decode",
    files: {
      "poison.yaml": `# Three services
---
apiVersion: v1
kind: Service
metadata: {name: a, namespace: edge}
spec: {ports: [{port: 80}], odd: !!binary aGVsbG8=}
---
apiVersion: v1
kind: Service
metadata: {name: b, namespace: edge}
spec: {ports: [{port: 80}], odd: ${nested(60)}}
---
apiVersion: v1
kind: Service
metadata: {name: c, namespace: edge}
spec: {ports: eighty}
`,
    },
    expectedProblems: [
      // Like kubectl, the reader decodes !!binary to a string, so the first document is valid.
      /^poison\.yaml:11 \(document 2\): .*The value is nested too deeply/,
      /^poison\.yaml:\d+ \(document 3\): Service edge\/c: .*ports.*Expected a list/,
    ],
  },
];
