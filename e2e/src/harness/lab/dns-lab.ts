import assert from "node:assert/strict";
import { hash } from "node:crypto";
import type { Socket } from "node:dgram";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { type Address, familyOf, parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { encode, type Question } from "dns-packet";
import { execaSync } from "execa";
import { launchTypha } from "../launcher.ts";
import { Program } from "../program.ts";
import { corednsBinary } from "../real-cluster/tools.ts";
import { runningPod } from "../resources.ts";
import { Lab } from "./lab.ts";
import { WORK_DIR } from "./layout.ts";
import type { NetNamespace } from "./namespace.ts";
import { FABRIC_ADDRESS } from "./network.ts";
import { withoutConnectionSets } from "./nft-listing.ts";
import { bindUdp } from "./udp-socket.ts";

/** The addresses of the Service kube-system/kube-dns. */
export const DNS_SERVICE = { 4: "10.96.0.10", 6: "fd00:96::10" } as const;
/** An address on the internet that `DNSTrustedServers` lists. Nothing listens on it at first. */
export const EXTERNAL_RESOLVER = "198.19.2.1";
export const ALLOWED_PORT = 443;
/** TCP and UDP ports that the rule also allows, and on which nothing listens. */
export const SPARE_PORTS = { start: 4430, end: 4439 } as const;
/** The zone has the names `n0` to `n9999` under both `allowed.test` and `unlisted.test`. */
export const NUMBERED_NAMES = 10_000;
/** Another node of the cluster. The internet host answers for it and for its pods. */
export const PEER_NODE = { name: "peer", address: "198.19.9.1", podCidr: "198.19.10.0/24" } as const;
/** The networks in which the internet host answers on every address. They include those of cloud metadata servers. */
const INTERNET = ["198.19.0.0/16", "169.254.0.0/16", "2001:db8:19::/64", "fd00:ec2::/64"];

/** The policy selects the namespaces `shop` and `tenant`. */
const PODS = {
  "kube-system/coredns": ["10.65.0.2", "fd00:65::2"],
  "shop/client": ["10.65.0.10", "fd00:65::10"],
  "shop/neighbor": ["10.65.0.11", "fd00:65::11"],
  "tenant/attacker": ["10.65.0.20", "fd00:65::20"],
  "team/app": ["10.65.0.25", "fd00:65::25"],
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

/** Returns a DNS query without EDNS. */
export function dnsQuery(name: string, id: number, type = "A"): Buffer {
  return encode({ type: "query", id, questions: [{ name, type } as Question] });
}

/** Returns a Service, and an EndpointSlice for each IP family of `endpoints`. */
export function serviceWithEndpoints(id: string, spec: object, endpoints: readonly string[], status = {}): Resource[] {
  const [namespace = "", name = ""] = id.split("/");
  const slices = [...Map.groupBy(endpoints, familyOf)].map(([family, addresses]) => ({
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name: `${name}-v${family}`, namespace, labels: { "kubernetes.io/service-name": name } },
    addressType: `IPv${family}`,
    endpoints: addresses.map((address) => ({ addresses: [address] })),
    ports: (spec as { ports?: { port: number; targetPort?: number }[] }).ports?.map(({ targetPort, ...port }) => ({
      ...port,
      port: targetPort ?? port.port,
    })),
  }));
  return [{ apiVersion: "v1", kind: "Service", metadata: { name, namespace }, spec, status }, ...slices];
}

interface LabOptions {
  readonly env?: Readonly<Record<string, string>>;
  /** Zone file lines. Relative names are under `test`. */
  readonly records?: readonly string[];
  /** If set, the agent and a Typha run from this bundle. By default a standalone agent runs from source. */
  readonly bundle?: string | undefined;
}

interface WorldOptions {
  /** Networks that the policy allows besides the names. */
  readonly networks?: readonly string[];
  /** More resources. */
  readonly extra?: readonly Resource[];
  readonly edit?: (resource: Resource) => Resource;
}

/**
 * A node with an agent, CoreDNS behind a Service address, and a host that stands for the internet.
 *
 *     pods ──> node (agent; DNAT 10.96.0.10 ──> CoreDNS pod) ──> internet (198.19.0.0/16, 2001:db8:19::/64)
 */
export class DnsLab {
  readonly lab: Lab;
  readonly node: NetNamespace;
  readonly internet: NetNamespace;
  readonly #coredns: string;
  readonly #programs: Program[] = [];
  readonly #sockets: Socket[] = [];
  #revision = 0;

  private constructor(coredns: string, { env, bundle }: LabOptions) {
    this.#coredns = coredns;
    const host = (name: string, n: number) => ({ name, addresses: [`192.0.2.${n}`, `2001:db8::${n}`].map(addressOf) });
    const settings = {
      FELIX_DNSTRUSTEDSERVERS: `k8s-service:kube-system/kube-dns,${EXTERNAL_RESOLVER}`,
      FELIX_DEFAULTENDPOINTTOHOSTACTION: "ACCEPT",
      ...(bundle !== undefined && { DATASTORE_TYPE: "kubernetes", FELIX_TYPHAADDR: `${FABRIC_ADDRESS}:5473` }),
      ...env,
    };
    const probeTimeouts = { connectTimeoutMs: 10_000, dropTimeoutMs: 300 };
    const hosts = [host("node", 1), host("internet", 2)];
    this.lab = new Lab({ typhas: 0, hosts, agentEnv: settings, probeTimeouts, bundle });
    const { network, prober } = this.lab;
    this.node = must(network.host("node"), "the node").namespace;
    this.internet = must(network.host("internet"), "the internet").namespace;
    for (const [name, ips] of ALL_PODS) {
      // The Calico CNI plugin names a veth after a hash of `namespace.pod`.
      const interfaceName = `cali${hash("sha1", name.replace("/", ".")).slice(0, 11)}`;
      network.addPod({ name, host: "node", interfaceName, addresses: ips.map(addressOf), ports: [] });
    }
    const device = /dev (\S+)/.exec(execaSync`ip route get 192.0.2.2`.stdout)?.[1] ?? "";
    for (const cidr of INTERNET) {
      const via = cidr.includes(":") ? "2001:db8::2" : "192.0.2.2";
      execaSync("ip", ["route", "add", cidr, "via", via, "dev", device, "onlink"]);
      this.internet.run(() => execaSync`ip route add local ${cidr} dev lo`);
    }
    for (const port of [ALLOWED_PORT, 80]) prober.serve(this.internet, "TCP", port);
    this.translate();
  }

  /** Runs `action` once the policy for `*.allowed.test` is enforced. */
  static async use<T>(options: LabOptions, action: (dns: DnsLab) => Promise<T>): Promise<T> {
    const { bundle, records = [] } = options;
    const dns = new DnsLab(await corednsBinary(), options);
    try {
      dns.write(["*.allowed.test"]);
      if (bundle !== undefined) {
        const env = {
          DATASTORE_TYPE: "file",
          BULRUSH_DATASTORE_DIR: dns.lab.manifestDir,
          TYPHA_SERVERHOST: FABRIC_ADDRESS,
        };
        dns.#programs.push(launchTypha({ bundle, env, logFile: join(WORK_DIR, "typha.log") }));
      }
      dns.lab.startAgent();
      await dns.startCoreDns(dns.pod("kube-system/coredns"), clusterResolver(records));
      await dns.lab.waitUntilReady();
      return await action(dns);
    } finally {
      for (const socket of dns.#sockets) socket.close();
      await dns.lab.stop();
      await Promise.all(dns.#programs.map((program) => program.stop("SIGKILL")));
    }
  }

  pod(name: PodName): NetNamespace {
    return must(this.lab.network.pod(name), name).namespace;
  }

  /** Runs an nft command on the node and returns its output. */
  nft(command: string): string {
    return this.node.run(() => execaSync`nft ${command}`).stdout;
  }

  /** Replaces the node's DNAT rules, as kube-proxy does. The rules of kube-dns follow `rules`. */
  translate(...rules: readonly string[]): void {
    const [backend4, backend6] = PODS["kube-system/coredns"];
    const dns = [
      `ip daddr ${DNS_SERVICE[4]} dnat ip to ${backend4}`,
      `ip6 daddr ${DNS_SERVICE[6]} dnat ip6 to ${backend6}`,
    ];
    this.nft(`add table inet services; flush table inet services; table inet services { chain services {
      type nat hook prerouting priority dstnat; ${[...rules, ...dns].join("; ")}; }; }`);
  }

  /** Starts CoreDNS with the directives of one server block. It stops with the lab at the latest. */
  async startCoreDns(namespace: NetNamespace, directives: readonly string[]): Promise<Program> {
    const file = join(WORK_DIR, `Corefile-${this.#programs.length}`);
    writeFileSync(file, `.:53 {\n${directives.join("\n")}\n}\n`);
    const program = new Program(this.#coredns, { args: ["-conf", file], namespace, logFile: `${file}.log` });
    this.#programs.push(program);
    // CoreDNS prints its version once it listens.
    await waitFor("CoreDNS listens", () => program.logTail().includes("CoreDNS-"), program.whileRunning);
    return program;
  }

  /** Writes a policy that allows DNS and `domainNames`, and denies all other egress. */
  write(domainNames: readonly string[], { edit = (same) => same, extra = [], networks = [] }: WorldOptions = {}): void {
    const port = (protocol: string, number: number): object => ({ [protocol]: { destinationPort: { number } } });
    const everywhere = [{ networks: ["0.0.0.0/0", "::/0"] }];
    const spare = { destinationPort: { range: SPARE_PORTS } };
    const protocols = [port("tcp", ALLOWED_PORT), { tcp: spare }, { udp: spare }];
    const byName = { action: "Accept", to: [{ domainNames }], protocols };
    const node = (name: string, address: string, spec = {}): Resource => ({
      apiVersion: "v1",
      kind: "Node",
      metadata: { name },
      spec,
      status: { addresses: [{ type: "InternalIP", address }] },
    });
    const resources: Resource[] = [
      node("node", "192.0.2.1"),
      node(PEER_NODE.name, PEER_NODE.address, { podCIDR: PEER_NODE.podCidr, podCIDRs: [PEER_NODE.podCidr] }),
      ...["shop", "tenant", "team", "other", "kube-system"].map((name) => ({
        apiVersion: "v1",
        kind: "Namespace",
        metadata: { name, labels: { egress: name === "shop" || name === "tenant" ? "restricted" : "open" } },
      })),
      ...ALL_PODS.map(([id, ips]) => {
        const [namespace = "", name = ""] = id.split("/");
        return runningPod({ namespace, name, labels: { app: name }, node: "node", ips });
      }),
      ...serviceWithEndpoints(
        "kube-system/kube-dns",
        {
          clusterIP: DNS_SERVICE[4],
          clusterIPs: Object.values(DNS_SERVICE),
          selector: { app: "coredns" },
          ports: [{ port: 53, protocol: "UDP" }],
        },
        PODS["kube-system/coredns"],
      ),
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
    this.lab.write([...extra, ...resources.map(edit)]);
  }

  /** Calls {@link write}, and waits until the kernel has the change. The policy allows a new address as a marker. */
  async apply(domainNames: readonly string[], options: WorldOptions = {}): Promise<void> {
    const marker = `198.19.255.${++this.#revision}`;
    this.write(domainNames, { ...options, networks: [...(options.networks ?? []), `${marker}/32`] });
    await waitFor("the policy is in the kernel", () => this.isInKernel(marker), {
      ...this.lab.agent().whileRunning,
      intervalMs: 20,
    });
  }

  /** Returns whether the node's ruleset has an address. Unlike a probe, this creates no flow that keeps it open. */
  isInKernel(address: string): boolean {
    return withoutConnectionSets(this.nft("list ruleset"))
      .split(/[\s,]+/)
      .includes(address);
  }

  /** Looks a name up over UDP with c-ares, without a cache or retries. */
  resolve(from: PodName, name: string, type: "A" | "AAAA" = "A", server: string = DNS_SERVICE[4]): Promise<string[]> {
    const resolver = new Resolver({ tries: 1, timeout: 10_000 });
    resolver.setServers([server]);
    return this.pod(from).run(() => (type === "A" ? resolver.resolve4(name) : resolver.resolve6(name)));
  }

  /** Sends a query over UDP and returns the reply, even a truncated one. */
  async exchange(from: PodName, query: Buffer, server: string = DNS_SERVICE[4]): Promise<Buffer> {
    const socket = this.udpSocket(this.pod(from));
    socket.send(query, 53, server);
    const [reply] = (await once(socket, "message", { signal: AbortSignal.timeout(30_000) })) as [Buffer];
    return reply;
  }

  /** Asserts that a connection to each address succeeds at its first SYN, or that each one fails. */
  async expect(
    from: PodName,
    addresses: readonly string[],
    connects: boolean,
    port: number = ALLOWED_PORT,
  ): Promise<void> {
    const before = retransmittedSegments(this.pod(from));
    await this.#probe(from, addresses, connects, port, connects);
    if (connects)
      assert.equal(retransmittedSegments(this.pod(from)), before, `a SYN to ${addresses[0]} was retransmitted`);
  }

  /** Waits until a connection to each address succeeds, or until each one fails. */
  async eventually(from: PodName, addresses: readonly string[], connects: boolean): Promise<void> {
    const probe = (): Promise<void> => this.#probe(from, addresses, connects, ALLOWED_PORT, false);
    await waitFor("the verdict changes", probe, { ...this.lab.agent().whileRunning, timeoutMs: 60_000 });
  }

  async #probe(
    from: PodName,
    addresses: readonly string[],
    connects: boolean,
    port: number,
    isPatient: boolean,
  ): Promise<void> {
    assert.notEqual(addresses.length, 0);
    const results = await this.lab.prober.run(
      addresses.map((text) => ({
        from: this.pod(from),
        to: addressOf(text),
        protocol: "TCP",
        port,
        expect: isPatient,
      })),
    );
    const wrong = addresses.filter((_, i) => results[i] !== connects);
    assert.deepEqual(wrong, [], `${from} should ${connects ? "" : "not "}connect to ${wrong.join(", ")}`);
  }

  /** Returns a bound IPv4 UDP socket, which is closed with the lab. */
  udpSocket(namespace: NetNamespace, address = "0.0.0.0", port = 0): Socket {
    const socket = bindUdp(namespace, address, port);
    this.#sockets.push(socket);
    return socket;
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

/** Writes the zones and returns the directives that serve them, with `autopath` for the search list of `shop`. */
function clusterResolver(records: readonly string[]): string[] {
  const [zone, resolvConf] = [join(WORK_DIR, "zone"), join(WORK_DIR, "resolv.conf")];
  const generated = (["allowed", "unlisted"] as const).flatMap((domain) =>
    Array.from({ length: NUMBERED_NAMES }, (_, n) => numbered(domain, n)).map(
      ({ address, name }) => `${name}. A ${address}`,
    ),
  );
  const header = ["$TTL 600", ". SOA ns.test. admin.test. 1 600 600 600 600", "$ORIGIN test."];
  writeFileSync(zone, [...header, ...generated, ...records, ""].join("\n"));
  writeFileSync(resolvConf, "search shop.svc.cluster.local svc.cluster.local cluster.local\n");
  return [`autopath ${resolvConf}`, `file ${zone} {`, "reload 0", "}"];
}
