import type { Choices } from "@bulrush/testkit";
import { protocolNumber } from "../v1/protocol.ts";
import type { JsonObject } from "../v3/json-object.ts";

/** The values to pick from, which are entries if the field is a list, or a function that returns the whole field. */
type Values = readonly unknown[] | ((choices: Choices) => unknown);

/** The probability that an optional field is set. A function gets the fields that precede it in its object. */
type Chance = number | ((siblings: JsonObject) => number);

/**
 * Makes random rules match the traffic of a test. A key is the end of a field's dotted path, such as `ports`,
 * `source.ports` or `spec.selector`, and the longest key applies. What a vocabulary leaves out has a default.
 */
export interface Vocabulary {
  /**
   * A field gets only the values that its schema accepts, and also gets those of related fields. For example,
   * `ports: [80, "80:90", "http"]` serves `notPorts`, `dst_ports`, `port`, `endPort` and `namedPort`.
   */
  readonly values?: Readonly<Record<string, Values>>;
  /** The key `*` stands for every other field, and replaces all defaults. */
  readonly chances?: Readonly<Record<string, Chance>>;
  /** The maximum length of a list. Default: 3, and sometimes 12. */
  readonly maxLength?: number;
  /** Skips validation, to generate invalid input. */
  readonly isUnchecked?: boolean;
}

/** The fields that take the values of other fields if they have none of their own. */
const RELATED: Readonly<Record<string, readonly string[]>> = {
  ports: ["port", "endPort", "number", "start", "end", "namedPort", "destinationNamedPort"],
  nets: ["net", "cidr", "except", "networks"],
  domains: ["domainNames"],
  namespaceSelector: ["namespaces"],
  podSelector: ["nodes"],
  selector: [
    "namespaceSelector",
    "serviceAccountSelector",
    "node_selector",
    "namespace_selector",
    "service_acct_selector",
  ],
};

/** Returns the names for a field: the `same` in v1 and v3, such as `!src_ports` and `notPorts`, and `related` ones. */
export function synonymsOf(name: string): { same: string[]; related: string[] } {
  const v3 = name
    .replace(/^(!?)(?:src|dst)_/, "$1")
    .replace(/^!(.)/, (_, first: string) => `not${first.toUpperCase()}`);
  const plain = /^not[A-Z]/.test(v3) ? v3.slice(3).toLowerCase() : v3.replace(/^orig_(?:not_)?(?:src|dst)_/, "");
  return { same: [name, v3], related: [plain, ...Object.keys(RELATED).filter((key) => RELATED[key]?.includes(plain))] };
}

/** Values for the fields whose schema suggests none, or none that a packet would have. */
export const DEFAULT_VALUES: Readonly<Record<string, Values>> = {
  "spec.tier": ["default", "Admin", "Baseline"],
  order: [1, 10, 1000, 2000],
  performanceHints: ["AssumeNeededOnEveryNode"],
  protocol: ["TCP", "TCP", "TCP", "UDP", "UDP", "SCTP", 6, 17, 132, "ICMP", "ICMP", "ICMPv6", 1, 58, "UDPLite", 47],
  "v1.protocol": ["tcp", "tcp", "udp", "sctp", 6, 17, 132, "icmp", "icmp", "icmpv6", "udplite", 50],
  type: [0, 8],
  code: [0, 1],
  icmp_type: [0, 8],
  icmp_code: [0, 3],
  nets: ["10.0.0.0/8", "10.0.0.0/24", "10.0.0.1/32", "0.0.0.0/0", "fd00::/64", "::/0"],
  ports: [53, 80, 443, "80:90", "http", "dns"],
  domains: ["example.com", "*.example.com"],
  selector: ["all()", "has(app)", "app == 'web'", "app == 'db'"],
  matchLabels: [{ app: "web" }, { app: "db" }],
  "matchExpressions.key": ["app", "role"],
  "matchExpressions.values": ["web", "db"],
  "services.name": ["web", "db"],
  "services.namespace": ["default", "other"],
  service: ["web", "db"],
  service_ns: ["default", "other"],
  "serviceAccounts.names": ["default", "admin"],
  service_acct_names: ["default", "admin"],
  "ingress.name": ["a rule", "another"],
  "egress.name": ["a rule", "another"],
  methods: ["GET", "PUT"],
  exact: ["/a", "/b"],
  prefix: ["/a", "/b"],
  "v1.http.paths": [{ exact: "/a" }, { prefix: "/b" }],
  annotations: [{ why: 'it\'s "so"; \u00e9 {x}' }, {}],
  "v1.metadata.annotations": [new Map([["why", "because"]]), new Map()],
  log_prefix: ["prefix"],
};

/** Returns a chance for a v1 rule's ICMP type, which may accompany any protocol but then matches no packet. */
export function withIcmp(chance: number): Chance {
  return ({ protocol }) => ([1, 58].includes(protocolNumber(protocol as string | undefined) ?? 0) ? chance : 0.01);
}

/** Each condition is unlikely, so that most rules match some traffic. */
export const DEFAULT_CHANCE = 0.12;

export const DEFAULT_CHANCES: Readonly<Record<string, Chance>> = {
  "spec.tier": 0.6,
  "spec.order": 0.7,
  "spec.selector": 0.7,
  "spec.types": 0.6,
  "spec.policyTypes": 0.6,
  "spec.podSelector": 0.9,
  preDNAT: 0.05,
  doNotTrack: 0.05,
  ingress: 0.75,
  egress: 0.75,
  action: 0.95,
  ipVersion: 0.08,
  protocol: 0.65,
  notProtocol: 0.08,
  icmp: 0.5,
  notICMP: 0.3,
  type: 0.9,
  code: 0.5,
  icmp_type: withIcmp(0.5),
  icmp_code: 0.5,
  "!icmp_type": withIcmp(0.3),
  "!icmp_code": 0.5,
  source: 0.75,
  destination: 0.75,
  selector: 0.35,
  nets: 0.2,
  net: 0.04,
  notNet: 0.04,
  ports: 0.4,
  "source.ports": 0.2,
  "serviceAccounts.names": 0.6,
  "services.namespace": 0.6,
  service_ns: 0.9,
  annotations: 0.8,
  methods: 0.7,
  paths: 0.7,
  from: 0.8,
  to: 0.8,
  podSelector: 0.6,
  "from.namespaceSelector": 0.5,
  "to.namespaceSelector": 0.5,
  "pods.namespaceSelector": 0.9,
  ipBlock: 0.4,
  except: 0.6,
  port: 0.75,
  endPort: 0.4,
  protocols: 0.5,
  namespaces: 0.3,
  pods: 0.3,
  networks: 0.2,
  destinationPort: 0.8,
  matchLabels: 0.5,
  matchExpressions: 0.35,
};
