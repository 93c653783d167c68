import type { Port, Rule } from "@bulrush/model";
import { randomV1Rule, type Vocabulary, withIcmp } from "@bulrush/model/testing";
import type { Choices } from "@bulrush/testkit";
import { randomSelector } from "./random-selector.ts";

export const NETS = [
  "10.0.0.0/8",
  "10.0.0.0/24",
  "10.0.0.0/30",
  "10.0.0.1/32",
  "10.0.1.0/24",
  "fd00::/64",
  "fd00::1/128",
  "0.0.0.0/0",
  "::/0",
] as const;
export const PORT_NAMES = ["web", "dns"] as const;
export const PORT_NUMBERS = [53, 80, 443, 1500] as const;
const PORTS: readonly Port[] = [53, 80, "443", "1000:2000", "web", "dns"];
export const DOMAINS = ["example.com", "*.example.com", "api.example.com", "a.*.com", "example.*"] as const;
export const SERVICES = ["svc-1", "svc-2"] as const;
export const NAMESPACES = ["ns1", "ns2"] as const;

const values: Vocabulary["values"] & {} = {
  selector: randomSelector,
  node_selector: (d) => randomSelector(d, 1),
  nets: NETS,
  net: [...NETS, ""],
  ports: PORTS,
  domains: DOMAINS,
  service: SERVICES,
  service_ns: NAMESPACES,
};

/** Returns a random rule that may use any match condition. */
export function randomRule(d: Choices): Rule {
  return randomV1Rule(d, { values });
}

const FOCUSED: Vocabulary = {
  values: {
    ...values,
    action: ["allow", "allow", "deny", "pass", "log"],
    protocol: [...Array<string>(7).fill("tcp"), "udp", 6, 132, "icmp", "icmp", "icmpv6", 50],
  },
  chances: {
    "*": 0.03,
    action: 1,
    protocol: 0.45,
    selector: 0.07,
    // A numeric port decides only in a rule whose protocol matches, which is mostly TCP.
    ports: ({ protocol }) => (protocol === "tcp" ? 0.25 : 0.06),
    notPorts: ({ protocol }) => (protocol === "tcp" ? 0.5 : 0.3),
    icmp_type: withIcmp(0.4),
    "!icmp_type": withIcmp(0.8),
    icmp_code: 0.5,
    "!icmp_code": 0.5,
    service_ns: 0.9,
    domains: 0.08,
    net: 0.02,
    notNet: 0.02,
  },
  maxLength: 2,
};

/** Returns a random rule with few conditions, so that each condition often determines the verdict. */
export function focusedRule(d: Choices): Rule {
  return randomV1Rule(d, FOCUSED);
}
