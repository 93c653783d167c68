import { allow, gnp, knp, np, pool, set, type LintCase } from "./manifests.ts";

const NAMES = { ...set([], { set: "names" }), spec: { allowedEgressDomains: ["example.com"] } };
const toNames = (action: string) => ({ action, destination: { selector: "has(set)" } });
const PASS_REST = { action: "Pass" };

/** Lint test cases for CIDRs, domain names and IP pools. */
export const NETWORK_CASES: readonly LintCase[] = [
  [
    "only a Deny rule selects a set with names",
    "ignored-domains",
    [NAMES, gnp("p", { egress: [toNames("Deny"), PASS_REST] })],
    "spec.egress[0].destination.selector",
  ],
  [
    "only an ingress rule selects a set with names",
    "ignored-domains",
    [NAMES, gnp("p", { ingress: [{ action: "Allow", source: { selector: "has(set)" } }] })],
    "spec.ingress[0].source.selector",
  ],
  [
    "an egress Allow rule also selects the set",
    "ignored-domains",
    [NAMES, gnp("p", { egress: [toNames("Deny")] }), gnp("q", { egress: [toNames("Allow")] })],
    undefined,
  ],
  [
    "domains lists an address",
    "ignored-domains",
    [gnp("p", { egress: [{ action: "Allow", destination: { domains: ["example.com", "192.0.2.1"] } }] })],
    "spec.egress[0].destination.domains[1]",
  ],
  ["a set has a network with host bits", "unmasked-network", [set(["10.0.0.0/8", "10.1.2.3/16"])], "spec.nets[1]"],
  [
    "a Kubernetes ipBlock has host bits",
    "unmasked-network",
    [knp({ podSelector: {}, policyTypes: ["Egress"], egress: [{ to: [{ ipBlock: { cidr: "10.1.2.3/16" } }] }] })],
    "spec.egress[0].to[0].ipBlock.cidr",
  ],
  [
    "an except has host bits",
    "unmasked-network",
    [
      knp({
        podSelector: {},
        policyTypes: ["Egress"],
        egress: [{ to: [{ ipBlock: { cidr: "10.0.0.0/8", except: ["10.1.2.3/16"] } }] }],
      }),
    ],
    "spec.egress[0].to[0].ipBlock.except[0]",
  ],
  [
    "all entries are masked CIDRs or single addresses",
    "unmasked-network",
    [set(["10.1.0.0/16", "10.1.2.3/32", "10.1.2.3", "fd00::1"])],
    undefined,
  ],

  ["a network set contains 0.0.0.0/24", "zero-address-network", [set(["0.0.0.0/24"])], "spec.nets[0]"],
  [
    "a rule contains 0.0.0.0/16",
    "zero-address-network",
    [np("p", { egress: [{ ...allow, destination: { nets: ["0.0.0.0/16"] } }] })],
    "spec.egress[0].destination.nets[0]",
  ],
  ["a network set contains ::/48", "zero-address-network", [set(["::/48"])], "spec.nets[0]"],
  [
    "the CIDRs are match-all, half-space or reserved ranges",
    "zero-address-network",
    [set(["0.0.0.0/0", "0.0.0.0/1", "0.0.0.0/8", "0.0.0.0/32", "::/0", "::/1", "::/128", "0.0.1.0/24"])],
    undefined,
  ],

  [
    "notNets is outside nets",
    "except-outside",
    [
      np("p", {
        egress: [{ ...allow, destination: { nets: ["10.0.0.0/8"], notNets: ["10.1.0.0/16", "192.168.0.0/16"] } }],
      }),
    ],
    "spec.egress[0].destination.notNets[1]",
  ],
  [
    "notNets is inside nets",
    "except-outside",
    [
      np("p", {
        egress: [{ ...allow, destination: { nets: ["10.0.0.0/8", "192.168.0.0/16"], notNets: ["192.168.1.0/24"] } }],
      }),
    ],
    undefined,
  ],
  [
    "notNets is used without nets",
    "except-outside",
    [np("p", { egress: [{ ...allow, destination: { notNets: ["10.0.0.0/8"] } }] })],
    undefined,
  ],

  ["a pool is part of another", "overlapping-pools", [pool("b", "10.1.0.0/16"), pool("a", "10.0.0.0/8")], "spec.cidr"],
  ["two pools have the same CIDR", "overlapping-pools", [pool("a", "fd00::/48"), pool("b", "fd00::/48")], "spec.cidr"],
  [
    "the pools are disjoint",
    "overlapping-pools",
    [pool("a", "10.0.0.0/16"), pool("b", "10.1.0.0/16"), pool("c", "fd00::/48"), pool("d", "0.0.0.0/26")],
    undefined,
  ],
];
