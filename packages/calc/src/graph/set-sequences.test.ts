import type { Policy, Rule } from "@bulrush/model";
import {
  EP1,
  EP1_NETS,
  EP2,
  EP2_NETS,
  networkSet,
  policy,
  profileLabels,
  setId,
  slice,
  workload,
} from "../testing/fixtures.ts";
import { type ExpectedState, sequence } from "../testing/sequence.ts";

const rule = (inbound: Rule): ReturnType<typeof policy> =>
  policy("pol-1", { selector: "all()", order: 20, inbound_rules: [inbound] });
const ports = (nets: readonly string[], port: string): string[] =>
  nets.map((net) => `${net.slice(0, net.indexOf("/"))},${port}`);

const UDP_SET = setId.localPort("all()", "udp", "syslog");
const TCP2_SET = setId.localPort("all()", "tcp", "metrics");

sequence("named ports create IP sets of address and port pairs", [
  {
    name: "udp",
    kvs: [rule({ protocol: "udp", dst_ports: ["syslog"] }), EP1],
    expect: { ipSets: { [UDP_SET]: ports(EP1_NETS, "udp:9091") } },
  },
  {
    name: "tcp, two endpoints with different numbers share addresses",
    kvs: [rule({ protocol: "tcp", dst_ports: ["metrics"] }), EP1, EP2],
    expect: { ipSets: { [TCP2_SET]: [...ports(EP1_NETS, "tcp:1234"), ...ports(EP2_NETS, "tcp:2345")] } },
  },
  {
    name: "tcp with the name of a udp port",
    kvs: [rule({ protocol: "tcp", dst_ports: ["syslog"] }), EP1],
    expect: { ipSets: { [setId.localPort("all()", "tcp", "syslog")]: [] } },
  },
  {
    name: "udp with the name of a tcp port",
    kvs: [rule({ protocol: "udp", dst_ports: ["http"] }), EP1],
    expect: { ipSets: { [setId.localPort("all()", "udp", "http")]: [] } },
  },
  {
    name: "a rule without a protocol matches all protocols",
    kvs: [
      rule({ dst_ports: ["p"] }),
      workload("w", {
        ipv4_nets: ["10.0.0.1/32"],
        ports: [
          { name: "p", protocol: "tcp", port: 1 },
          { name: "p", protocol: "udp", port: 2 },
          { name: "p", protocol: "sctp", port: 3 },
          { name: "q", protocol: "tcp", port: 4 },
        ],
      }),
      networkSet("n", ["11.0.0.0/8"], {}),
    ],
    expect: {
      ipSets: { [setId.localPort("all()", "any", "p")]: ["10.0.0.1,tcp:1", "10.0.0.1,udp:2", "10.0.0.1,sctp:3"] },
    },
  },
]);

const inherited = rule({ protocol: "tcp", src_selector: "profile == 'profile-1'", src_ports: ["http"] });
const PORT_SET = setId.port("profile == 'profile-1'", "tcp", "http");

sequence("named ports follow inherited labels", [
  {
    name: "profile-1",
    kvs: [inherited, EP1, EP2, profileLabels("profile-1", { profile: "profile-1" })],
    expect: { ipSets: { [PORT_SET]: ports(EP1_NETS, "tcp:8080") } },
  },
  {
    name: "both",
    kvs: [
      inherited,
      EP1,
      EP2,
      profileLabels("profile-1", { profile: "profile-1" }),
      profileLabels("profile-2", { profile: "profile-1" }),
    ],
    expect: { ipSets: { [PORT_SET]: ports([...new Set([...EP1_NETS, ...EP2_NETS])], "tcp:8080") } },
  },
  {
    name: "relabeled",
    kvs: [inherited, EP1, EP2, profileLabels("profile-1", { profile: "other" })],
    expect: { ipSets: { [PORT_SET]: [] } },
  },
  {
    name: "detached",
    kvs: [
      inherited,
      workload("web/ep1", { ...(EP1.value as object), profile_ids: [] }),
      profileLabels("profile-1", { profile: "profile-1" }),
    ],
    expect: { ipSets: { [PORT_SET]: [] } },
  },
]);

sequence("a negated named port with a selector also creates the selector's IP set", [
  {
    name: "no selector",
    kvs: [rule({ protocol: "tcp", "!dst_ports": ["http"] }), EP1],
    expect: { ipSets: { [setId.port("all()", "tcp", "http")]: ports(EP1_NETS, "tcp:8080") } },
  },
  {
    name: "with selectors",
    kvs: [
      rule({ protocol: "tcp", src_selector: "all()", "!src_selector": "foo == 'bar'", "!src_ports": ["http"] }),
      EP1,
    ],
    expect: {
      ipSets: {
        [setId.selector("(all()) && (!(foo == 'bar'))")]: EP1_NETS,
        [setId.port("(all()) && (!(foo == 'bar'))", "tcp", "http")]: ports(EP1_NETS, "tcp:8080"),
      },
    },
  },
]);

sequence("one selector can have both an address set and a named port set", [
  {
    name: "both",
    kvs: [
      policy("p", {
        inbound_rules: [
          { src_selector: "a == 'a'" },
          { protocol: "tcp", dst_selector: "a == 'a'", dst_ports: ["http"] },
        ],
      }),
      EP1,
      EP2,
    ],
    expect: {
      ipSets: {
        [setId.selector("a == 'a'")]: [...new Set([...EP1_NETS, ...EP2_NETS])],
        [setId.localPort("a == 'a'", "tcp", "http")]: ports([...new Set([...EP1_NETS, ...EP2_NETS])], "tcp:8080"),
      },
    },
  },
  {
    name: "plain only",
    kvs: [policy("p", { inbound_rules: [{ src_selector: "a == 'a'" }] }), EP1],
    expect: { ipSets: { [setId.selector("a == 'a'")]: EP1_NETS } },
  },
  {
    name: "port only",
    kvs: [policy("p", { inbound_rules: [{ protocol: "tcp", dst_selector: "a == 'a'", dst_ports: ["http"] }] }), EP1],
    expect: { ipSets: { [setId.localPort("a == 'a'", "tcp", "http")]: ports(EP1_NETS, "tcp:8080") } },
  },
]);

const toService = policy("p", { outbound_rules: [{ dst_service: "svc", dst_service_ns: "default" }] });
const fromService = policy("q", { inbound_rules: [{ src_service: "svc", src_service_ns: "default" }] });
const HTTP = { protocol: "tcp", dst_ports: ["http"] };
const CLUSTER = [
  workload("here", { ipv4_nets: ["10.0.0.1/32"], ports: [{ name: "http", protocol: "tcp", port: 80 }] }),
  workload("there", { ipv4_nets: ["10.0.1.1/32"], ports: [{ name: "http", protocol: "tcp", port: 81 }] }, "remote"),
  networkSet("routed", ["11.0.0.0/8"], {}),
];
const LOCAL_PORTS = { [setId.localPort("all()", "tcp", "http")]: ["10.0.0.1,tcp:80"] };
const ALL_PORTS = { [setId.port("all()", "tcp", "http")]: ["10.0.0.1,tcp:80", "10.0.1.1,tcp:81"] };
const LOCAL_NETS = { [setId.localSelector("all()")]: ["10.0.0.1/32", "11.0.0.0/8"] };
const ALL_NETS = { [setId.selector("all()")]: ["10.0.0.1/32", "10.0.1.1/32", "11.0.0.0/8"] };
const inCluster = (name: string, value: Partial<Policy>, ipSets: Record<string, string[]>): ExpectedState => ({
  name,
  kvs: [policy("p", value), ...CLUSTER],
  expect: { ipSets },
});

sequence("only the positive sets at the local end of an allow rule leave out the workloads of other hosts", [
  inCluster("ingress port", { inbound_rules: [HTTP] }, LOCAL_PORTS),
  inCluster("forwarded ingress port", { inbound_rules: [HTTP], apply_on_forward: true }, ALL_PORTS),
  inCluster("egress port", { outbound_rules: [HTTP] }, ALL_PORTS),
  inCluster("both ports", { inbound_rules: [HTTP], outbound_rules: [HTTP] }, { ...LOCAL_PORTS, ...ALL_PORTS }),
  inCluster("ingress destination", { inbound_rules: [{ dst_selector: "all()" }] }, LOCAL_NETS),
  inCluster("negated ingress destination", { inbound_rules: [{ "!dst_selector": "all()" }] }, ALL_NETS),
  inCluster("denied ingress destination", { inbound_rules: [{ action: "deny", dst_selector: "all()" }] }, ALL_NETS),
  inCluster("passed ingress port", { inbound_rules: [{ ...HTTP, action: "pass" }] }, ALL_PORTS),
  inCluster("ingress source", { inbound_rules: [{ src_selector: "all()" }] }, ALL_NETS),
  inCluster("egress source", { outbound_rules: [{ src_selector: "all()" }] }, LOCAL_NETS),
  inCluster(
    "forwarded egress source",
    { outbound_rules: [{ src_selector: "all()" }], apply_on_forward: true },
    ALL_NETS,
  ),
]);

sequence(
  "an egress source set has the workloads of other hosts if a workload may send from their addresses",
  [inCluster("egress source", { outbound_rules: [{ src_selector: "all()" }] }, ALL_NETS)],
  { allowSpoofedSources: true },
);

const PORTS = setId.service("default/svc");
const ADDRESSES = setId.serviceAddresses("default/svc");

sequence("service IP sets are built from the service's EndpointSlices", [
  {
    name: "no rule",
    kvs: [slice("s1", "svc", ["10.0.0.1"]), EP1],
    expect: { ipSets: {} },
  },
  {
    name: "egress",
    kvs: [toService, slice("s1", "svc", ["10.0.0.1"]), EP1],
    expect: { ipSets: { [PORTS]: ["10.0.0.1,tcp:80"] } },
  },
  {
    name: "ingress",
    kvs: [fromService, slice("s1", "svc", ["10.0.0.1", "not-an-ip"]), EP1],
    expect: { ipSets: { [ADDRESSES]: ["10.0.0.1/32"] } },
  },
  {
    name: "both, two slices share an address",
    kvs: [
      toService,
      fromService,
      slice("s1", "svc", ["10.0.0.1"]),
      slice(
        "s2",
        "svc",
        ["10.0.0.1", "fd00::1"],
        [
          { protocol: "UDP", port: 53 },
          { protocol: "TCP", port: 80 },
          { protocol: "SCTP", port: 9 },
          { port: 81 },
          { protocol: "TCP" },
        ],
      ),
      EP1,
    ],
    expect: {
      ipSets: {
        [PORTS]: ["10.0.0.1", "fd00::1"].flatMap((address) =>
          ["udp:53", "tcp:80", "sctp:9", "tcp:81"].map((port) => `${address},${port}`),
        ),
        [ADDRESSES]: ["10.0.0.1/32", "fd00::1/128"],
      },
    },
  },
  {
    name: "moving a slice to another service removes its members",
    kvs: [toService, fromService, slice("s1", "other", ["10.0.0.1"]), EP1],
    expect: { ipSets: { [PORTS]: [], [ADDRESSES]: [] } },
  },
]);
