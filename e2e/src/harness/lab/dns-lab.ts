import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { type Address, parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { execaSync } from "execa";
import { Program } from "../program.ts";
import { corednsBinary } from "../real-cluster/tools.ts";
import { runningPod } from "../resources.ts";
import { WORK_DIR } from "./guarded-fixture.ts";
import type { NetNamespace } from "./namespace.ts";
import { StandaloneAgentLab } from "./standalone-agent.ts";

/** The addresses of the Service kube-system/kube-dns. */
export const DNS_SERVICE = { 4: "10.96.0.10", 6: "fd00:96::10" } as const;
export const ALLOWED_PORT = 443;
/** Ports that the rule also allows, and on which nothing listens. */
export const SPARE_PORTS = { start: 4430, end: 4439 } as const;
/** The zone has the names `n0` to `n9999` under both `allowed.test` and `unlisted.test`. */
const NUMBERED_NAMES = 10_000;

/** The policy selects the namespaces `shop` and `tenant`. */
const PODS = {
  "kube-system/coredns": ["10.65.0.2", "fd00:65::2"],
  "shop/client": ["10.65.0.10", "fd00:65::10"],
  "shop/neighbor": ["10.65.0.11", "fd00:65::11"],
  "tenant/attacker": ["10.65.0.20", "fd00:65::20"],
  "other/unselected": ["10.65.0.30", "fd00:65::30"],
} as const;
/** More pods of the hostile tenant, for floods from many pods at once. */
export const FLOODING_PODS: readonly PodName[] = Array.from({ length: 8 }, (_, i) => `tenant/flood-${i}` as const);
export type PodName = keyof typeof PODS | `tenant/flood-${number}`;
const ALL_PODS: readonly (readonly [string, readonly string[]])[] = [
  ...Object.entries(PODS),
  ...FLOODING_PODS.map((name, i) => [name, [`10.65.0.${100 + i}`]] as const),
];

/** Returns a name of the zone and its address, which no other name has. */
export function numbered(domain: "allowed" | "unlisted", n: number): { name: string; address: string } {
  return { name: `n${n}.${domain}.test`, address: `198.19.${(domain === "allowed" ? 64 : 128) + (n >> 8)}.${n & 255}` };
}

/**
 * A node with an agent, CoreDNS behind a Service address, and a host that stands for the internet.
 *
 *     pods ──> node (agent; DNAT 10.96.0.10 ──> CoreDNS pod) ──> internet (198.19.0.0/16, 2001:db8:19::/64)
 */
export class DnsLab {
  readonly lab: StandaloneAgentLab;
  readonly node: NetNamespace;
  readonly internet: NetNamespace;
  readonly #sockets: Socket[] = [];

  private constructor(env: Readonly<Record<string, string>>) {
    const host = (name: string, n: number) => ({ name, addresses: [`192.0.2.${n}`, `2001:db8::${n}`].map(addressOf) });
    this.lab = new StandaloneAgentLab([host("node", 1), host("internet", 2)], env, {
      connectTimeoutMs: 10_000,
      dropTimeoutMs: 300,
    });
    const { network, prober } = this.lab;
    this.node = must(network.host("node"), "the node").namespace;
    this.internet = must(network.host("internet"), "the internet").namespace;
    for (const [name, ips] of ALL_PODS) {
      // The Calico CNI plugin names a veth after a hash of `namespace.pod`.
      const interfaceName = `cali${hash("sha1", name.replace("/", ".")).slice(0, 11)}`;
      network.addPod({ name, host: "node", interfaceName, addresses: ips.map(addressOf), ports: [] });
    }
    const device = /dev (\S+)/.exec(execaSync`ip route get 192.0.2.2`.stdout)?.[1] ?? "";
    for (const [cidr, via] of [
      ["198.19.0.0/16", "192.0.2.2"],
      ["2001:db8:19::/64", "2001:db8::2"],
    ] as const) {
      execaSync("ip", ["route", "add", cidr, "via", via, "dev", device, "onlink"]);
      this.internet.run(() => execaSync`ip route add local ${cidr} dev lo`);
    }
    for (const port of [ALLOWED_PORT, 80]) prober.serve(this.internet, "TCP", port);
    const [backend4, backend6] = PODS["kube-system/coredns"];
    this.nft(`table inet services { chain dnat_dns { type nat hook prerouting priority dstnat;
      ip daddr ${DNS_SERVICE[4]} dnat ip to ${backend4}; ip6 daddr ${DNS_SERVICE[6]} dnat ip6 to ${backend6}; }; }`);
  }

  /** Runs `action` once the policy for `*.allowed.test` is enforced. `records` are added to the zone `test`. */
  static async use<T>(
    {
      env = {},
      records = [],
    }: { readonly env?: Readonly<Record<string, string>>; readonly records?: readonly string[] },
    action: (dns: DnsLab) => Promise<T>,
  ): Promise<T> {
    const binary = await corednsBinary();
    const dns = new DnsLab(env);
    const coredns = startCoreDns(binary, dns.pod("kube-system/coredns"), records);
    try {
      dns.write(["*.allowed.test"]);
      dns.lab.start();
      await dns.lab.waitUntilReady();
      await waitFor("CoreDNS answers", () => dns.resolve("other/unselected", "n0.allowed.test"), coredns.whileRunning);
      return await action(dns);
    } finally {
      for (const socket of dns.#sockets) socket.close();
      await coredns.stop("SIGKILL");
      await dns.lab.stop();
    }
  }

  pod(name: PodName): NetNamespace {
    return must(this.lab.network.pod(name), name).namespace;
  }

  /** Runs an nft command on the node and returns its output. */
  nft(command: string): string {
    return this.node.run(() => execaSync`nft ${command}`).stdout;
  }

  /** Writes a policy that allows DNS, `domainNames` and `networks`, and denies all other egress. */
  write(
    domainNames: readonly string[],
    edit = (resource: Resource): Resource => resource,
    networks: readonly string[] = [],
  ): void {
    const port = (protocol: string, number: number): object => ({ [protocol]: { destinationPort: { number } } });
    const everywhere = [{ networks: ["0.0.0.0/0", "::/0"] }];
    const protocols = [port("tcp", ALLOWED_PORT), { tcp: { destinationPort: { range: SPARE_PORTS } } }];
    const byName = { action: "Accept", to: [{ domainNames }], protocols };
    const resources: Resource[] = [
      ...["shop", "tenant", "other", "kube-system"].map((name) => ({
        apiVersion: "v1",
        kind: "Namespace",
        metadata: { name, labels: { egress: name === "shop" || name === "tenant" ? "restricted" : "open" } },
      })),
      ...ALL_PODS.map(([id, ips]) => {
        const [namespace = "", name = ""] = id.split("/");
        return runningPod({ namespace, name, labels: {}, node: "node", ips });
      }),
      {
        apiVersion: "v1",
        kind: "Service",
        metadata: { name: "kube-dns", namespace: "kube-system" },
        spec: { clusterIP: DNS_SERVICE[4], clusterIPs: Object.values(DNS_SERVICE), ports: [{ port: 53 }] },
      },
      {
        apiVersion: "policy.networking.k8s.io/v1alpha2",
        kind: "ClusterNetworkPolicy",
        metadata: { name: "egress-by-name" },
        spec: {
          tier: "Admin",
          priority: 10,
          subject: { namespaces: { matchLabels: { egress: "restricted" } } },
          egress: [
            { action: "Accept", to: everywhere, protocols: [port("udp", 53), port("tcp", 53)] },
            ...(domainNames.length > 0 ? [byName] : []),
            ...(networks.length > 0 ? [{ action: "Accept", to: [{ networks }] }] : []),
            { action: "Deny", to: everywhere },
          ],
        },
      },
    ];
    this.lab.write(resources.map(edit));
  }

  /** Looks a name up over UDP with c-ares, without a cache or retries. */
  resolve(from: PodName, name: string, type: "A" | "AAAA" = "A", server: string = DNS_SERVICE[4]): Promise<string[]> {
    const resolver = new Resolver({ tries: 1, timeout: 10_000 });
    resolver.setServers([server]);
    return this.pod(from).run(() => (type === "A" ? resolver.resolve4(name) : resolver.resolve6(name)));
  }

  /** Asserts that a connection to each address succeeds at its first SYN, or that each one fails. */
  async expect(
    from: PodName,
    addresses: readonly string[],
    connects: boolean,
    port: number = ALLOWED_PORT,
  ): Promise<void> {
    assert.notEqual(addresses.length, 0);
    const namespace = this.pod(from);
    const before = retransmittedSegments(namespace);
    const results = await this.lab.prober.run(
      addresses.map((text) => ({ from: namespace, to: addressOf(text), protocol: "TCP", port, expect: connects })),
    );
    const wrong = addresses.filter((_, i) => results[i] !== connects);
    assert.deepEqual(wrong, [], `${from} should ${connects ? "" : "not "}connect to ${wrong.join(", ")}`);
    if (connects) assert.equal(retransmittedSegments(namespace), before, `a SYN to ${addresses[0]} was retransmitted`);
  }

  /** Returns a bound IPv4 UDP socket, which is closed with the lab. */
  udpSocket(namespace: NetNamespace, address = "0.0.0.0", port = 0): Socket {
    // With a synchronous lookup, the socket is created inside the namespace.
    const socket = createSocket({ type: "udp4", lookup: (host, _, done) => done(null, host, 4) });
    this.#sockets.push(socket);
    return namespace.run(() => socket.bind({ address, port, exclusive: true }));
  }
}

function addressOf(text: string): Address {
  return must(parseAddress(text), text);
}

function retransmittedSegments(namespace: NetNamespace): string {
  const text = namespace.run(() => readFileSync("/proc/thread-self/net/snmp", "utf8"));
  const [names = [], values = []] = text
    .split("\n")
    .flatMap((line) => (line.startsWith("Tcp:") ? [line.split(" ")] : []));
  return must(values[names.indexOf("RetransSegs")], "the counter RetransSegs");
}

function startCoreDns(binary: string, namespace: NetNamespace, records: readonly string[]): Program {
  const directory = join(WORK_DIR, "coredns");
  mkdirSync(directory, { recursive: true });
  const generated = (["allowed", "unlisted"] as const).flatMap((domain) =>
    Array.from({ length: NUMBERED_NAMES }, (_, n) => numbered(domain, n)).map(
      ({ address, name }) => `${name}. A ${address}`,
    ),
  );
  const zone = ["$ORIGIN test.", "$TTL 600", "@ SOA ns admin 1 600 600 600 600", ...generated, ...records, ""];
  writeFileSync(join(directory, "zone"), zone.join("\n"));
  writeFileSync(join(directory, "Corefile"), `test:53 {\n  file ${join(directory, "zone")} {\n    reload 0\n  }\n}\n`);
  return new Program(binary, {
    args: ["-conf", join(directory, "Corefile")],
    namespace,
    logFile: join(directory, "log"),
  });
}
