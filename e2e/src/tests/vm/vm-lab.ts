import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readSync, writeSync } from "node:fs";
import { must } from "@bulrush/base";
import { convertResources } from "@bulrush/convert";
import { type Address, type Family, parseAddress } from "@bulrush/ip";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import type { ExpectedProbe } from "../../harness/lab/cells.ts";
import { NetNamespace } from "../../harness/lab/namespace.ts";
import { type HostPlan, planLab } from "../../harness/lab/plan.ts";
import {
  accept,
  bindAny,
  closeSocket,
  listen,
  POLLIN,
  POLLOUT,
  pollSockets,
  startConnect,
} from "../../harness/lab/posix.ts";
import { openTransportSocket, type ProberOptions } from "../../harness/lab/prober.ts";
import { Lab } from "../../harness/lab/lab.ts";
import { runningPod } from "../../harness/resources.ts";

export const FAMILIES: readonly Family[] = [4, 6];
export const PROTOCOLS = ["TCP", "UDP", "SCTP socket"] as const;
export type Protocol = (typeof PROTOCOLS)[number];
/** An IPv4 and an IPv6 address. */
export type Addresses = Readonly<Record<Family, string>>;

/** A host or pod. */
export interface Peer {
  readonly name: string;
  readonly addresses: Addresses;
}

/** A client and a server pod in a subnet of their own, and the CNI plugin that attaches them. */
export interface Attachment {
  readonly plugin: string;
  readonly gateway: Peer;
  readonly client: Peer;
  readonly server: Peer;
}

/** Returns a pod with the `n`th address of a numbered subnet. */
export function podPeer(name: string, subnet: number, n: number): Peer {
  return { name, addresses: { 4: `10.65.${subnet}.${n}`, 6: `fd65:${subnet}::${n}` } };
}

export function attachment(plugin: string, subnet: number): Attachment {
  return {
    plugin,
    gateway: podPeer("gateway", subnet, 1),
    client: podPeer(`${plugin}-client`, subnet, 2),
    server: podPeer(`${plugin}-server`, subnet, 3),
  };
}

/** Timeouts for a guest under software emulation, which is about 20 times slower than its host. */
const PROBE_TIMEOUTS = { connectTimeoutMs: 15_000, dropTimeoutMs: 2000 };
/** The guest has one processor, so frequent polling would slow down the agent that a test waits for. */
const WAIT = { timeoutMs: 600_000, intervalMs: 1000 };

export const NAMESPACE: Resource = { apiVersion: "v1", kind: "Namespace", metadata: { name: "world" } };

/** Returns a running pod in {@link NAMESPACE}. */
export function podResource({ addresses, name }: Peer, node: string, role: string): Resource {
  return runningPod({ namespace: "world", name, labels: { role }, node, ips: Object.values(addresses) });
}

/** Returns the CIDRs that contain only the peers' addresses. */
export function cidrsOf(...peers: readonly Peer[]): string[] {
  return peers.flatMap(({ addresses }) => [`${addresses[4]}/32`, `${addresses[6]}/128`]);
}

function addressOf(text: string): Address {
  return must(parseAddress(text), text);
}

function hostPlan({ addresses, name }: Peer): HostPlan {
  return { name, addresses: Object.values(addresses).map(addressOf) };
}

/** A standalone, dual-stack {@link Lab} for the guest of `npm run test:vm`. Its peers use real SCTP sockets. */
export class VmLab extends Lab {
  readonly #namespaces = new Map<string, NetNamespace>();

  constructor(
    peers: readonly [Peer, ...Peer[]],
    env: Readonly<Record<string, string>> = {},
    timeouts: ProberOptions = {},
  ) {
    super({
      typhas: 0,
      hosts: peers.map(hostPlan),
      agentEnv: env,
      probeTimeouts: { ...PROBE_TIMEOUTS, ...timeouts },
      wait: WAIT,
    });
    for (const { namespace, plan } of this.network.hosts) this.register(plan.name, namespace);
  }

  /** Makes a network namespace known as the peer with this name. */
  register(name: string, namespace: NetNamespace): void {
    this.#namespaces.set(name, namespace);
  }

  namespaceOf({ name }: Peer): NetNamespace {
    return must(this.#namespaces.get(name), name);
  }

  /** Creates the interfaces of pods, as Calico's CNI plugin would. */
  addPods(pods: readonly Resource[]): void {
    for (const plan of planLab(pods, convertResources([NAMESPACE, ...pods]).updates).pods)
      this.register(plan.name.replace("world/", ""), this.network.addPod(plan).namespace);
  }

  /** Creates both pods on `node` with the real CNI plugin. */
  attach(node: Peer, { client, gateway, plugin, server }: Attachment): void {
    for (const { addresses, name } of [client, server]) {
      const namespace = NetNamespace.create(name);
      this.register(name, namespace);
      this.shell({ name, addresses }, "sysctl -qw net.ipv6.conf.default.accept_dad=0");
      const ipam = {
        type: "static",
        addresses: FAMILIES.map((family) => ({
          address: `${addresses[family]}/${family === 4 ? 24 : 64}`,
          gateway: gateway.addresses[family],
        })),
        routes: [{ dst: "0.0.0.0/0" }, { dst: "::/0" }],
      };
      const config = { cniVersion: "0.4.0", name: plugin, type: plugin, isGateway: true, hairpinMode: true, ipam };
      const env = `CNI_COMMAND=ADD CNI_CONTAINERID=${name} CNI_NETNS=${namespace.path} CNI_IFNAME=eth0`;
      this.shell(node, `${env} CNI_PATH=/usr/lib/cni /usr/lib/cni/${plugin}`, JSON.stringify(config));
    }
  }

  /** Starts the agents and waits until they are ready. One at a time, so that the first fills the compile cache. */
  async startAgents(...hosts: readonly Peer[]): Promise<void> {
    for (const { name } of hosts) {
      process.stdout.write(`Starting the agent on ${name}\n`);
      this.startAgent(name);
      await this.waitUntilReady(name);
    }
  }

  /** Waits for the agent on `host` to make `check` pass. */
  async waitForAgent(host: Peer, description: string, check: () => boolean): Promise<void> {
    await waitFor(description, check, { ...WAIT, ...this.agent(host.name).whileRunning });
  }

  /** Runs a shell script in a peer's network namespace and returns its output. Throws if a command fails. */
  shell(peer: Peer, script: string, input = ""): string {
    return this.namespaceOf(peer).run(() => execFileSync("sh", ["-ec", script], { encoding: "utf8", input }));
  }

  /** Listens on the ports with each protocol. */
  serve(peer: Peer, ports: readonly number[], protocols: readonly Protocol[] = PROTOCOLS): void {
    for (const port of ports)
      for (const protocol of protocols) this.prober.serve(this.namespaceOf(peer), protocol, port);
  }

  /** Returns a probe for each protocol and IP family. */
  probes(
    from: Peer,
    to: Peer,
    port: number,
    connects: boolean,
    protocols: readonly Protocol[] = PROTOCOLS,
  ): ExpectedProbe[] {
    return FAMILIES.flatMap((family) =>
      protocols.map((protocol) => ({
        description: `${from.name} -> ${to.name} (${to.addresses[family]}) ${protocol}/${port}`,
        from: this.namespaceOf(from),
        to: addressOf(to.addresses[family]),
        protocol,
        port,
        connects,
      })),
    );
  }

  /** Opens a connection from `from` to `address` and `port`, which must lead to the unused `serverPort` of `server`. */
  async connect({
    address,
    from,
    port,
    protocol = "TCP",
    server,
    serverPort = port,
  }: ConnectOptions): Promise<Connection> {
    const to = addressOf(address);
    const listener = this.namespaceOf(server).run(() => openTransportSocket(to.family, protocol));
    const client = this.namespaceOf(from).run(() => openTransportSocket(to.family, protocol));
    try {
      bindAny(listener, to.family, serverPort);
      listen(listener, 1);
      assert.equal(startConnect(client, to, port), 0);
      const accepted = await waitFor<number>(`${from.name} connects to ${address}`, () => accept(listener) ?? false);
      // An SCTP server accepts before the client has seen the last packet of the handshake.
      assert.deepEqual([...pollSockets([{ fd: client, events: POLLOUT }], PROBE_TIMEOUTS.connectTimeoutMs)], [POLLOUT]);
      return new Connection(client, accepted);
    } finally {
      closeSocket(listener);
    }
  }
}

interface ConnectOptions {
  readonly from: Peer;
  readonly address: string;
  readonly port: number;
  readonly server: Peer;
  readonly serverPort?: number;
  readonly protocol?: Exclude<Protocol, "UDP">;
}

/** Both ends of an established connection. */
export class Connection {
  readonly #client: number;
  readonly #server: number;
  #isClientReset = false;

  constructor(client: number, server: number) {
    this.#client = client;
    this.#server = server;
  }

  /** Sends `bytes` bytes to the server and back. Throws if the connection is reset or the data does not arrive. */
  exchange(bytes = 1): void {
    transfer(this.#client, this.#server, bytes);
    transfer(this.#server, this.#client, bytes);
  }

  /** Sends a byte to the server, without waiting for it. */
  send(): void {
    writeSync(this.#client, Buffer.alloc(1));
  }

  /** Returns true once the client has received a reset. */
  isClientReset(): boolean {
    // A socket reports the error only once.
    this.#isClientReset ||= tryRead(this.#client) === "ECONNRESET";
    return this.#isClientReset;
  }

  assertServerReceivedNothing(): void {
    assert.notEqual(tryRead(this.#server), 1, "The server received a denied byte");
  }

  [Symbol.dispose](): void {
    for (const fd of [this.#client, this.#server]) closeSocket(fd, { reset: true });
  }
}

/** Reads at most one byte. Returns the number of bytes, or the code of the error. */
function tryRead(fd: number): number | string | undefined {
  try {
    return readSync(fd, Buffer.alloc(1));
  } catch (error) {
    return (error as NodeJS.ErrnoException).code;
  }
}

function transfer(from: number, to: number, bytes: number): void {
  const buffer = Buffer.alloc(bytes);
  assert.equal(writeSync(from, buffer), bytes);
  for (let received = 0; received < bytes; ) {
    const [events] = pollSockets([{ fd: to, events: POLLIN }], PROBE_TIMEOUTS.connectTimeoutMs);
    assert.notEqual(events, 0, `Received only ${received} of ${bytes} bytes`);
    const count = readSync(to, buffer);
    assert.notEqual(count, 0, "The connection was closed");
    received += count;
  }
}
