/** Checks which resolvers the agent trusts. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { execaSync } from "execa";
import { parse } from "yaml";
import { DNS_SERVICE, type DnsLab, EXTERNAL_RESOLVER, serviceWithEndpoints } from "../../harness/lab/dns-lab.ts";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import type { Program } from "../../harness/program.ts";
import { ALLOWED, CLIENT, type LabChecks, resolveOverTcp } from "./lab-checks.ts";

const COREDNS_POD = "10.65.0.2";
const TENANT_POD = "10.65.0.20";
/** The address of NodeLocal DNSCache in its documentation. */
const NODE_LOCAL = "169.254.20.10";
/** The name `hN.allowed.test` has the address 198.19.4.N. */
const HOSTS = Array.from({ length: 20 }, (_, n) => ({ name: `h${n}.allowed.test`, address: `198.19.4.${n}` }));

export const RESOLVERS: LabChecks = {
  records: HOSTS.map(({ address, name }) => `${name}. A ${address}`),
  checks: {
    async "trusts a configured resolver outside the cluster, and no other address"(dns) {
      const untrusted = ["198.19.2.2", NODE_LOCAL];
      const server = await forwarder(dns, dns.internet, [EXTERNAL_RESOLVER, ...untrusted]);
      await dns.expect(CLIENT, await lookUp(dns, 1, EXTERNAL_RESOLVER), true);
      const replies = await Promise.all([...untrusted, COREDNS_POD].map((address, i) => lookUp(dns, 2 + i, address)));
      await dns.expect(CLIENT, replies.flat(), false);
      await server.stop("SIGKILL");
    },
    async "does not trust a tenant's pod that takes a resolver's address with externalIPs"(dns) {
      const externalIPs = [DNS_SERVICE[4], EXTERNAL_RESOLVER, NODE_LOCAL];
      const spec = { externalIPs, selector: { app: "attacker" }, ports: [{ port: 53, protocol: "UDP" }] };
      const server = await forwarder(dns, dns.pod("tenant/attacker"), [TENANT_POD]);
      await dns.apply(ALLOWED, { extra: serviceWithEndpoints("tenant/kube-dns", spec, [TENANT_POD]) });
      dns.translate(`ip daddr { ${externalIPs.join()} } dnat ip to ${TENANT_POD}`);
      const replies = await Promise.all(externalIPs.map((address, i) => lookUp(dns, 5 + i, address)));
      await dns.expect(CLIENT, replies.flat(), false);
      // The same pod is trusted once it is an endpoint of the resolver's own Service.
      await dns.apply(ALLOWED, {
        edit: (resource) =>
          resource.metadata.name === "kube-dns-v4"
            ? { ...resource, endpoints: [{ addresses: [TENANT_POD] }] }
            : resource,
      });
      await waitFor("the new endpoint is trusted", async () => {
        await lookUp(dns, 8, DNS_SERVICE[4]);
        return dns.isInKernel("198.19.4.8");
      });
      await dns.expect(CLIENT, ["198.19.4.8"], true);
      dns.translate();
      await dns.apply(ALLOWED);
      await server.stop("SIGKILL");
    },
    async "trusts an untracked cache on the node, at the link-local and at the Service's address"(dns) {
      const addresses = [NODE_LOCAL, DNS_SERVICE[4]];
      // NodeLocal DNSCache uses a dummy device, which not every kernel has.
      const commands = [
        "link add nodelocaldns type veth",
        ...addresses.map((a) => `address add ${a} dev nodelocaldns`),
      ];
      dns.node.run(() => execaSync({ input: commands.join("\n") })`ip -batch -`);
      const notrack = (address: string, port: string): string =>
        `ip ${address} { ${addresses.join()} } meta l4proto { tcp, udp } th ${port} 53 notrack;`;
      dns.nft(`table ip cache {
        chain prerouting { type filter hook prerouting priority raw; ${notrack("daddr", "dport")} };
        chain output { type filter hook output priority raw; ${notrack("saddr", "sport")} }; }`);
      const cache = await forwarder(dns, dns.node, addresses);
      await dns.apply(ALLOWED, { edit: withExampleDnsRule });
      for (const [i, address] of addresses.entries()) {
        await dns.expect(CLIENT, await lookUp(dns, 10 + i, address), true);
        await dns.expect(CLIENT, resolveOverTcp(dns, `h${12 + i}.allowed.test`, address), true);
      }
      await dns.expect(CLIENT, await dns.resolve(CLIENT, "n1.unlisted.test", "A", NODE_LOCAL), false);
      await cache.stop("SIGKILL");
      dns.node.run(() => execaSync`ip link delete nodelocaldns`);
      dns.nft("delete table ip cache");
      await dns.apply(ALLOWED);
    },
  },
};

/** Replaces the policy's first rule, which allows DNS to any address, with that of the shipped example. */
function withExampleDnsRule(resource: Resource): Resource {
  if (resource.kind !== "ClusterNetworkPolicy") return resource;
  const example = parse(readFileSync(join(REPOSITORY, "deploy/examples/egress-by-name.yaml"), "utf8")) as Resource;
  const rulesOf = ({ spec }: Resource): object[] => (spec as { egress: object[] }).egress;
  const egress = [rulesOf(example)[0], ...rulesOf(resource).slice(1)];
  return { ...resource, spec: { ...(resource.spec as object), egress } };
}

async function lookUp(dns: DnsLab, host: number, server: string): Promise<string[]> {
  const addresses = await dns.resolve(CLIENT, `h${host}.allowed.test`, "A", server);
  assert.deepEqual(addresses, [HOSTS[host]?.address]);
  return addresses;
}

/** Starts a CoreDNS that listens on `addresses` and forwards to the cluster's resolver. */
function forwarder(dns: DnsLab, namespace: NetNamespace, addresses: readonly string[]): Promise<Program> {
  return dns.startCoreDns(namespace, [`bind ${addresses.join(" ")}`, `forward . ${COREDNS_POD}`]);
}
