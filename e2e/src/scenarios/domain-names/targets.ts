/** Checks names that resolve to the cluster's own addresses. */
import type { Resource } from "@bulrush/model";
import { ALLOWED_PORT, dnsQuery, PEER_NODE, serviceWithEndpoints } from "../../harness/lab/dns-lab.ts";
import { runningPod } from "../../harness/resources.ts";
import { ALLOWED, CLIENT, type LabChecks, resolveAll } from "./lab-checks.ts";

const UNSELECTED = "other/unselected";
const LOCAL_POD = { 4: "10.65.0.30", 6: "fd00:65::30" } as const;
const METADATA = "169.254.169.254";
/** A pod of the peer node with an address outside the node's pod CIDR. */
const REMOTE_POD = "198.19.11.1";
const INTERNAL = [
  METADATA,
  "169.254.8.1",
  "fd00:ec2::254",
  "192.0.2.1",
  PEER_NODE.address,
  ...Object.values(LOCAL_POD),
  REMOTE_POD,
  // An address of the peer's pod CIDR that no Pod reports yet.
  "198.19.10.99",
];
/** The value of `DNSAllowedInternalNetworks` in the lab. */
export const WIDENED_NETWORKS = ["169.254.7.0/24", "198.19.10.128/25"] as const;
const WIDENED = ["169.254.7.1", "198.19.10.200"];

const LOGIN = { clusterIP: "10.96.0.80", clusterIP6: "fd00:96::80", balancer: "198.19.8.1" } as const;
const TARGET_PORT = 80;
const PORTS = [{ port: ALLOWED_PORT, targetPort: TARGET_PORT, protocol: "TCP" }];

const addressRecord = (name: string, address: string): string =>
  `${name} ${address.includes(":") ? "AAAA" : "A"} ${address}`;

export const TARGETS: LabChecks = {
  records: [
    ...[...INTERNAL, ...WIDENED, `::ffff:${METADATA}`, "198.19.8.2"].map((a) => addressRecord("internal.allowed", a)),
    `internal.allowed HTTPS 1 . ipv4hint=${METADATA}`,
    ...Object.values(LOGIN).map((address) => addressRecord("login.allowed", address)),
    "trap.allowed A 10.96.0.81",
    "mixed.allowed A 10.96.0.82",
    "public.allowed A 198.19.8.3",
  ],
  checks: {
    async "opens no link-local, metadata, node or pod address outside DNSAllowedInternalNetworks"(dns) {
      for (const namespace of [dns.node, dns.pod(UNSELECTED)]) dns.lab.prober.serve(namespace, "TCP", ALLOWED_PORT);
      await dns.apply(ALLOWED, { extra: [remotePod("other/remote", REMOTE_POD, "remote")] });
      await dns.expect("team/app", INTERNAL, true);
      await dns.resolve(CLIENT, "internal.allowed.test");
      await dns.resolve(CLIENT, "internal.allowed.test", "AAAA");
      await dns.exchange(CLIENT, dnsQuery("internal.allowed.test", 1, "UNKNOWN_65"));
      await dns.expect(CLIENT, [...WIDENED, "198.19.8.2"], true);
      await dns.expect(CLIENT, INTERNAL, false);
      // An open address closes when a pod takes it.
      await dns.apply(ALLOWED, { extra: [remotePod("other/remote", "198.19.8.2", "remote")] });
      await dns.eventually(CLIENT, ["198.19.8.2"], false);
    },
    async "opens a Service's addresses on the Service's port, toward the pods that it selects now"(dns) {
      const [first, second, six] = ["198.19.10.20", "198.19.10.21", "2001:db8:19::20"];
      const addresses = Object.values(LOGIN);
      const { balancer, clusterIP, clusterIP6 } = LOGIN;
      const world = (selected: string): { extra: Resource[] } => ({
        extra: [
          ...[first, second].map((ip, i) => remotePod(`other/login-${i}`, ip, ip === selected ? "login" : "spare")),
          remotePod("other/login-six", six, "login"),
          ...serviceWithEndpoints(
            "other/login",
            {
              type: "LoadBalancer",
              clusterIP,
              clusterIPs: [clusterIP, clusterIP6],
              selector: { app: "login" },
              ports: PORTS,
            },
            [selected, six],
            { loadBalancer: { ingress: [{ ip: balancer }] } },
          ),
        ],
      });
      const balanceTo = (backend: string): void =>
        dns.translate(
          `ip daddr { ${clusterIP}, ${balancer} } tcp dport ${ALLOWED_PORT} dnat ip to ${backend}:${TARGET_PORT}`,
          `ip daddr ${clusterIP} tcp dport 8080 dnat ip to ${backend}:${ALLOWED_PORT}`,
          `ip6 daddr ${clusterIP6} tcp dport ${ALLOWED_PORT} dnat ip6 to [${six}]:${TARGET_PORT}`,
        );
      await dns.apply(ALLOWED, world(first));
      balanceTo(first);
      await dns.resolve(CLIENT, "login.allowed.test");
      await dns.resolve(CLIENT, "login.allowed.test", "AAAA");
      await dns.expect(CLIENT, addresses, true);
      await dns.expect(UNSELECTED, [clusterIP], true, 8080);
      await Promise.all([
        dns.expect(CLIENT, [first, six], false),
        dns.expect(CLIENT, [first, six], false, TARGET_PORT),
        dns.expect(CLIENT, [clusterIP], false, 8080),
        dns.expect("shop/neighbor", addresses, false),
      ]);
      // The backend changes, and the client does not resolve the name again.
      await dns.apply(ALLOWED, world(second));
      await dns.eventually(CLIENT, [clusterIP, balancer], false);
      balanceTo(second);
      await dns.eventually(CLIENT, addresses, true);
    },
    async "opens nothing through a hand-written EndpointSlice or a tenant's externalIPs"(dns) {
      const [own, denied, publicAddress] = ["198.19.10.30", "198.19.8.66", "198.19.8.3"];
      const [trap, mixed] = ["10.96.0.81", "10.96.0.82"];
      const victims = [denied, METADATA, "198.19.10.31"];
      const selector = { app: "own" };
      const extra = [
        remotePod("tenant/own", own, "own"),
        // The label is the same, but a Service selects pods only in its own namespace.
        remotePod("other/victim", "198.19.10.31", "own"),
        ...serviceWithEndpoints("tenant/trap", { clusterIP: trap, ports: PORTS }, victims),
        ...serviceWithEndpoints(
          "tenant/mixed",
          { clusterIP: mixed, externalIPs: [publicAddress], selector, ports: PORTS },
          [own, ...victims],
        ),
      ];
      await dns.apply(ALLOWED, { extra });
      const addresses = await resolveAll(dns, "trap.allowed.test", "mixed.allowed.test", "public.allowed.test");
      const divertTo = async (endpoint: string): Promise<void> => {
        dns.translate(
          `ip daddr { ${addresses.join()} } tcp dport ${ALLOWED_PORT} dnat ip to ${endpoint}:${TARGET_PORT}`,
        );
        await dns.expect(UNSELECTED, addresses, true);
      };
      for (const endpoint of victims) {
        await divertTo(endpoint);
        await dns.expect(CLIENT, addresses, false);
      }
      await divertTo(own);
      await dns.expect(CLIENT, [mixed], true);
      await dns.expect(CLIENT, [trap, publicAddress], false);
      // Only the port is translated.
      await divertTo(publicAddress);
      await dns.expect(CLIENT, [publicAddress], false);
      dns.translate();
      await dns.expect(CLIENT, [publicAddress], true);
    },
  },
};

function remotePod(id: string, address: string, app: string): Resource {
  const [namespace = "", name = ""] = id.split("/");
  return runningPod({ namespace, name, labels: { app }, node: PEER_NODE.name, ips: [address] });
}
