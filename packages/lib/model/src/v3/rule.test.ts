import { describeCases, type ValidationCase, buildResource } from "../testing/resources.ts";

const SELECTORS = ["selector", "notSelector"] as const;

function ingress(rule: object, ...paths: string[]): ValidationCase {
  return [
    buildResource("NetworkPolicy", { ingress: [{ action: "Allow", ...rule }] }),
    ...paths.map((path) => `spec.ingress[0]${path === "" ? "" : `.${path}`}`),
  ];
}

function egress(rule: object, ...paths: string[]): ValidationCase {
  return [
    buildResource("GlobalNetworkPolicy", { egress: [{ action: "Allow", ...rule }] }),
    ...paths.map((path) => `spec.egress[0]${path === "" ? "" : `.${path}`}`),
  ];
}

const domains = ["example.com"];
const BY_NAME = { action: "Allow", destination: { domains } };

describeCases("domain names", [
  ...["example.com.", "intranet", "*.com", "*.example.com", "www.*.com", "example.*"].map((name) =>
    egress({ destination: { domains: [name] } }),
  ),
  ...["", "*", "*.", "*.*.com", "a.*.b.*", "w*.com", "a..com", "https://a.com", `${"a.".repeat(127)}com`].map((name) =>
    egress({ destination: { domains: [name] } }, "destination.domains[0]"),
  ),
  egress({ protocol: "TCP", destination: { domains, notNets: ["10.0.0.0/8"], ports: [443], notPorts: ["admin"] } }),
  ...[
    { domains: [] },
    { nets: ["10.0.0.0/8"] },
    { selector: "all()" },
    { notSelector: "has(a)" },
    { namespaceSelector: "all()" },
    { serviceAccounts: { names: ["a"] } },
    { services: { name: "a", namespace: "b" } },
  ].map((more) => egress({ destination: { domains, ...more } }, "destination.domains")),
  ...["Deny", "Pass", "Log"].map((action) => egress({ ...BY_NAME, action }, "destination.domains")),
  egress({ source: { domains } }, "source.domains"),
  ingress({ source: { domains } }, "source.domains"),
  ingress(BY_NAME, "destination.domains"),
  [buildResource("Profile", { egress: [BY_NAME] }), "spec.egress[0].destination.domains"],
  [
    buildResource("GlobalNetworkPolicy", { doNotTrack: true, applyOnForward: true, egress: [BY_NAME] }),
    "spec.egress[0].destination.domains",
  ],
  [buildResource("NetworkSet", { allowedEgressDomains: ["a.*.com", "*"] }), "spec.allowedEgressDomains[1]"],
]);

describeCases("actions and protocols", [
  ...["Allow", "Deny", "Log", "Pass"].map((action) => ingress({ action })),
  ingress({ action: "allow" }, "action"),
  ingress({ action: undefined }, "action"),
  ingress({ ipVersion: 4 }),
  ingress({ ipVersion: 5 }, "ipVersion"),
  ...["TCP", "udp", "ICMP", "ICMPv6", "SCTP", "UDPLite", 1, 255].map((protocol) => ingress({ protocol })),
  ...["TPC", 0, 256, "256", true].map((protocol) => ingress({ protocol }, "protocol")),
  ingress({ notProtocol: "XYZ" }, "notProtocol"),
  ingress({ sorce: {} }, "sorce"),
  [buildResource("NetworkPolicy", { ingress: [null] }), "spec.ingress[0]"],
  [buildResource("NetworkPolicy", { ingress: ["Allow"] }), "spec.ingress[0]"],
  [buildResource("NetworkPolicy", { ingress: {} }), "spec.ingress"],
]);

describeCases("ICMP", [
  ingress({ protocol: "ICMP", icmp: { type: 254, code: 255 } }),
  ingress({ protocol: "ICMPv6", notICMP: { type: 0 } }),
  ingress({ protocol: 58, icmp: { type: 1 } }),
  ingress({ protocol: "ICMP", icmp: { type: 255 } }, "icmp.type"),
  ingress({ protocol: "ICMP", icmp: { type: 1, code: 256 } }, "icmp.code"),
  ingress({ protocol: "ICMP", icmp: { code: 1 } }, "icmp.code"),
  ingress({ protocol: "TCP", icmp: { type: 1 } }, "icmp"),
  ingress({ icmp: { type: 1 } }, "icmp"),
  ingress({ notICMP: { type: 1 } }, "notICMP"),
]);

describeCases("ports", [
  ingress({ destination: { ports: ["http"] } }),
  ingress({ protocol: "TCP", destination: { ports: [1, 65535, "80", "8000:8999", "http"] } }),
  ingress({ protocol: 17, source: { notPorts: [53] } }),
  ingress({ destination: { ports: [80] } }, "destination.ports[0]"),
  ingress({ source: { notPorts: ["80:90"] } }, "source.notPorts[0]"),
  ingress({ protocol: "TCP", destination: { ports: [0] } }, "destination.ports[0]"),
  ingress({ protocol: "TCP", destination: { ports: [65536] } }, "destination.ports[0]"),
  ingress({ protocol: "TCP", destination: { ports: ["90:80"] } }, "destination.ports[0]"),
  ingress({ protocol: "TCP", destination: { ports: ["two words"] } }, "destination.ports[0]"),
  ingress({ protocol: "TCP", destination: { ports: 80 } }, "destination.ports"),
  ingress({ protocol: 7, destination: { ports: [80] } }, "destination.ports"),
  ingress({ protocol: "ICMP", destination: { ports: ["http"] } }, "destination.ports"),
]);

describeCases("networks", [
  ingress({ source: { nets: ["10.0.0.0/8", "10.0.0.1", "10.0.0.1/32"] } }),
  ingress({ source: { nets: ["fd00::/8"] }, destination: { notNets: ["fd01::/16"] } }),
  ingress({ source: { nets: ["10.256.0.0/16"] } }, "source.nets[0]"),
  ingress({ source: { nets: ["10.0.0.1/8"] } }, "source.nets[0]"),
  ingress({ source: { nets: ["/24"] } }, "source.nets[0]"),
  ingress({ source: { notNets: ["0.0.0.0/0"] } }, "source.notNets[0]"),
  ingress({ source: { notNets: ["::/0"] } }, "source.notNets[0]"),
  ingress({ source: { nets: ["0.0.0.0/0"] } }),
  ingress({ source: { nets: ["10.0.0.0/8", "fd00::/8"] } }, "source.nets[1]"),
  ingress({ source: { nets: ["10.0.0.0/8"] }, destination: { nets: ["fd00::/8"] } }, "destination.nets[0]"),
  ingress({ ipVersion: 6, source: { nets: ["10.0.0.0/8"] } }, "source.nets[0]"),
  ingress({ ipVersion: 4, source: { nets: ["10.0.0.0/8"] } }),
]);

describeCases("selectors of rules", [
  ...SELECTORS.flatMap((name) => [
    ingress({ source: { [name]: "a == 'b'" } }),
    ingress({ source: { [name]: "" } }),
    ingress({ source: { [name]: "a = 'b'" } }, `source.${name}`),
    ingress({ source: { [name]: "global()" } }, `source.${name}`),
    ingress({ source: { [name]: 5 } }, `source.${name}`),
  ]),
  ingress({ source: { namespaceSelector: "global()" } }),
  ingress({ source: { namespaceSelector: "all()" } }),
  ingress({ source: { namespaceSelector: "!global()" } }, "source.namespaceSelector"),
  ingress({ source: { namespaceSelector: "global() || has(a)" } }, "source.namespaceSelector"),
  ingress({ source: { serviceAccounts: { names: ["default"], selector: "has(a)" } } }),
  ingress({ source: { serviceAccounts: { names: ["No"] } } }, "source.serviceAccounts.names[0]"),
  ingress({ source: { serviceAccounts: { selector: "(" } } }, "source.serviceAccounts.selector"),
  ingress({ source: { serviceAccounts: { selector: "global()" } } }, "source.serviceAccounts.selector"),
  ingress({ source: { serviceAccounts: { name: "default" } } }, "source.serviceAccounts.name"),
  ingress({ source: { label: "a" } }, "source.label"),
]);

describeCases("services", [
  ingress({ source: { services: { name: "svc" } } }),
  ingress({ source: { services: { name: "svc", namespace: "ns" } } }),
  egress({ destination: { services: { name: "svc", namespace: "ns" } } }),
  egress({ destination: { services: { name: "svc" } } }, "destination.services.namespace"),
  ingress({ protocol: "UDP", source: { services: { name: "svc", namespace: "ns" }, ports: [123] } }),
  ingress({ protocol: "112" }),
  ingress({ source: { services: {} } }, "source.services.name"),
  ingress({ destination: { services: { name: "svc" } } }, "destination.services"),
  egress({ source: { services: { name: "svc", namespace: "ns" } } }, "source.services"),
  egress(
    { protocol: "TCP", destination: { services: { name: "svc", namespace: "ns" }, ports: [80] } },
    "destination.ports",
  ),
  ...[
    { nets: ["10.0.0.0/8"] },
    { notNets: ["10.0.0.0/8"] },
    { selector: "has(a)" },
    { notSelector: "has(a)" },
    { namespaceSelector: "all()" },
    { serviceAccounts: { names: ["a"] } },
  ].map((conflicting) =>
    egress(
      { destination: { services: { name: "svc", namespace: "ns" }, ...conflicting } },
      `destination.${Object.keys(conflicting)[0] ?? ""}`,
    ),
  ),
]);

describeCases("HTTP", [
  ingress({ http: { methods: ["GET"], paths: [{ exact: "/a" }, { prefix: "/b" }] } }),
  ingress({ protocol: "TCP", http: { methods: ["GET"] } }),
  ingress({ action: "Deny", http: { methods: ["GET"] } }, "http"),
  ingress({ protocol: "UDP", http: { methods: ["GET"] } }, "http"),
  egress({ http: { methods: ["GET"] } }, "http"),
  ingress({ http: { paths: [{ exact: "/a", prefix: "/b" }] } }, "http.paths[0]"),
  ingress({ http: { paths: [{}] } }, "http.paths[0]"),
  ingress({ http: { methods: [1] } }, "http.methods[0]"),
]);
