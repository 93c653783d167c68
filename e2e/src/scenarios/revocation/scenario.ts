import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { runCli } from "@bulrush/ctl/testing";
import { loadManifests } from "@bulrush/datastore/manifests";
import type { Resource } from "@bulrush/model";
import { waitFor } from "@bulrush/testkit";
import { Lab } from "../../harness/lab/lab.ts";
import { ADMIN_URL, WORK_DIR } from "../../harness/lab/layout.ts";
import type { NetNamespace } from "../../harness/lab/namespace.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { calico, runningPod } from "../../harness/resources.ts";
import type { Scenario } from "../scenario.ts";
import { Connection } from "./connection.ts";

const MANIFESTS = join(WORK_DIR, "manifests");
const FILE = join(MANIFESTS, "world.json");
const HOSTS = ["host-a", "host-b"] as const;
const SIDES = ["server", "client"] as const;
/** The server runs on host-a, and `far` on host-b. Each name is also the pod's `app` label. */
const PODS = { server: "1", near: "1", bystander: "1", far: "2" } as const;
type PodName = keyof typeof PODS;
const SERVICE = ["10.96.0.10", "fd96::10"] as const;
const NODE_A = ["192.0.2.1", "fd00::1"] as const;
/** The Service maps each port to the server's port that is this much higher. */
const SERVICE_PORT_OFFSET = 10_000;
const FIRST_PORT = 20_000;
const MAX_CONNECTIONS = 1000;
/** The documented time for which a TCP connection survives a denial. */
const GRACE_MS = 30_000;

function addressesOf(pod: PodName): readonly [string, string] {
  const number = 10 + Object.keys(PODS).indexOf(pod);
  return [`10.65.${PODS[pod]}.${number}`, `fd65:${PODS[pod]}::${number}`];
}

/** The differences from a world in which every client may reach the server and its node. */
interface Change {
  readonly untrusted?: readonly PodName[];
  /** Pods whose objects are deleted while their sockets stay open. */
  readonly deleted?: readonly PodName[];
  /** Whether the namespace of all pods has the label that the policy `blocked` denies. */
  readonly isQuarantined?: boolean;
  readonly blockedNets?: readonly string[];
  readonly extra?: readonly Resource[];
}

function world({
  blockedNets = [],
  deleted = [],
  extra = [],
  isQuarantined = false,
  untrusted = [],
}: Change): Resource[] {
  const pods = (Object.keys(PODS) as PodName[]).filter((name) => !deleted.includes(name));
  return [
    ...HOSTS.map((name, i) => ({
      apiVersion: "v1",
      kind: "Node",
      metadata: { name },
      status: { addresses: [`192.0.2.${i + 1}`, `fd00::${i + 1}`].map((address) => ({ type: "InternalIP", address })) },
    })),
    {
      apiVersion: "v1",
      kind: "Namespace",
      metadata: { name: "world", labels: { quarantined: String(isQuarantined) } },
    },
    ...pods.map((name) =>
      runningPod({
        namespace: "world",
        name,
        labels: { app: name, trusted: String(!untrusted.includes(name)) },
        node: PODS[name] === "1" ? "host-a" : "host-b",
        ips: addressesOf(name),
      }),
    ),
    {
      apiVersion: "networking.k8s.io/v1",
      kind: "NetworkPolicy",
      metadata: { name: "trusted-only", namespace: "world" },
      spec: {
        podSelector: { matchLabels: { app: "server" } },
        ingress: [{ from: [{ podSelector: { matchLabels: { trusted: "true" } } }] }],
      },
    },
    calico("GlobalNetworkSet", "blocked", { nets: ["203.0.113.0/24", ...blockedNets] }, { blocked: "true" }),
    calico("GlobalNetworkPolicy", "blocked", {
      order: 1,
      selector: "app == 'server'",
      types: ["Ingress"],
      ingress: [
        { action: "Deny", source: { selector: "has(blocked)" } },
        { action: "Deny", source: { namespaceSelector: "quarantined == 'true'", selector: "app == 'far'" } },
      ],
    }),
    ...extra,
  ];
}

function denyAll(kind: string, selector: string, type: "Ingress" | "Egress"): Resource {
  const direction = type.toLowerCase();
  return calico(kind, `deny-${direction}`, { order: 1, selector, types: [type], [direction]: [{ action: "Deny" }] });
}

const GUARDED_NODE = [
  calico("HostEndpoint", "host-a", { node: "host-a", interfaceName: "eth0" }, { guarded: "true" }),
  calico("GlobalNetworkPolicy", "node", {
    selector: "has(guarded)",
    types: ["Ingress", "Egress"],
    ingress: [{ action: "Deny", source: { selector: "app == 'far'" } }, { action: "Allow" }],
    egress: [{ action: "Allow" }],
  }),
];

interface Step {
  readonly name: string;
  readonly change: Change;
  /** Matches the names of the connections that must stop, such as "far to service tcp/6". All others must go on. */
  readonly ends?: RegExp;
  readonly whileAgentsAreDown?: true;
  /** The next step for the stopped connections. By default, the change is undone at once, and they must survive. */
  readonly sequel?: "reset" | "undone after the grace period" | "undone while the agents are down";
}

const ISOLATED_SERVER = denyAll("GlobalNetworkPolicy", "app == 'server'", "Ingress");
const ISOLATED_NEAR = denyAll("GlobalNetworkPolicy", "app == 'near'", "Egress");

const STEPS: readonly Step[] = [
  { name: "a staged policy", change: { extra: [denyAll("StagedGlobalNetworkPolicy", "has(app)", "Egress")] } },
  { name: "a new egress policy", change: { extra: [ISOLATED_NEAR] }, ends: /^near/ },
  { name: "a local pod's label", change: { untrusted: ["near"] }, ends: /^near to serv/ },
  { name: "a remote pod's label", change: { untrusted: ["far"] }, ends: /^far to serv/ },
  {
    name: "an address in a network set",
    change: { blockedNets: [`${addressesOf("far")[0]}/32`] },
    ends: /^far to serv.*4$/,
  },
  { name: "a namespace's label", change: { isQuarantined: true }, ends: /^far to serv/ },
  { name: "a range in a network set", change: { blockedNets: ["10.65.2.0/24"] }, ends: /^far to serv.*4$/ },
  { name: "a host endpoint", change: { extra: GUARDED_NODE }, ends: /^far to node/ },
  {
    name: "a change while the agents are down",
    change: { untrusted: ["far"] },
    ends: /^far to serv/,
    whileAgentsAreDown: true,
  },
  {
    name: "a default deny and a restart",
    change: { extra: [ISOLATED_SERVER] },
    ends: /to serv/,
    sequel: "undone while the agents are down",
  },
  {
    name: "a default deny for 30 s",
    change: { extra: [ISOLATED_SERVER, ISOLATED_NEAR] },
    ends: /^near|to serv/,
    sequel: "undone after the grace period",
  },
  {
    name: "lasting denials",
    change: { extra: [ISOLATED_NEAR, ...GUARDED_NODE], blockedNets: ["10.65.2.0/24", "fd65:2::/64"] },
    ends: /^(near|far)/,
    sequel: "reset",
  },
  { name: "a peer's deletion", change: { deleted: ["far"] }, ends: /^far/, sequel: "reset" },
];

class Run {
  readonly #lab: Lab;
  #serial = 0;
  ended = 0;
  survived = 0;
  resumed = 0;

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  /** Translates the Service's addresses on every node, as kube-proxy does. */
  addService(): void {
    const ports = Array.from({ length: MAX_CONNECTIONS }, (_, i) => FIRST_PORT + i);
    for (const [i, family] of ["ip", "ip6"].entries()) {
      const map = ports.map((port) => `${port - SERVICE_PORT_OFFSET} : ${addressesOf("server")[i]} . ${port}`);
      const input = `table ${family} proxy { chain services { type nat hook prerouting priority dstnat;
        ${family} daddr ${SERVICE[i]} meta l4proto { tcp, udp } dnat ${family} to th dport map { ${map.join(", ")} }; }; }`;
      for (const host of HOSTS) this.#host(host).run(() => execFileSync("nft", [input]));
    }
    // By default, an idle UDP flow loses its NAT state after 30 s, which a restart can exceed on a busy machine.
    for (const host of HOSTS)
      this.#host(host).run(() => writeFileSync("/proc/sys/net/netfilter/nf_conntrack_udp_timeout", "600"));
  }

  async step(step: Step): Promise<void> {
    const { change, ends, name, sequel, whileAgentsAreDown } = step;
    await this.#apply({});
    const connections = await this.#open();
    const denied = connections.filter(({ plan }) => ends?.test(plan.name) === true);
    const allowed = connections.filter((connection) => !denied.includes(connection));
    const deniedTcp = denied.filter(({ plan }) => plan.protocol === "tcp");
    await exchange(connections, [], 1);

    const changedAtMs = performance.now();
    await this.#apply(change, whileAgentsAreDown);
    // Nothing sent from here on may arrive.
    for (const round of [2, 3, 4]) await exchange(allowed, denied, round);
    if (sequel === "undone after the grace period") await until(changedAtMs + GRACE_MS);
    if (sequel === "reset") await awaitResets(deniedTcp, step);
    for (const connection of denied)
      for (const side of SIDES)
        assert.equal(connection.received(side), 1, `After ${name}, ${connection.plan.name} reached the ${side}`);

    if (sequel !== "reset") await this.#apply({}, sequel === "undone while the agents are down");
    await exchange(sequel === "reset" ? allowed : connections, [], 5);
    for (const connection of connections) connection.close();
    this.ended += denied.length;
    this.survived += allowed.length;
    if (sequel !== "reset") this.resumed += denied.length;
  }

  /** Writes a world, and waits until both agents have acknowledged it. */
  async #apply(change: Change, whileAgentsAreDown = false): Promise<void> {
    const lab = this.#lab;
    if (whileAgentsAreDown) await Promise.all(HOSTS.map((host) => lab.agent(host).stop("SIGKILL")));
    writeManifest(FILE, world(change));
    if (whileAgentsAreDown) for (const host of HOSTS) lab.startAgent(host);
    if (Object.keys(change).length === 0) await this.#lab.refresh();
    else if (change.deleted === undefined) {
      const { code, err, out } = await runCli(["wait", "-f", FILE, "--nodes", HOSTS.join(), "--admin", ADMIN_URL]);
      assert.equal(code, 0, `bulrushctl wait failed\n${out}${err}`);
    } else {
      // `wait -f` cannot see deletions, and `refresh()` would remove the deleted pod's network namespace.
      const { resources } = await loadManifests(MANIFESTS);
      await this.#lab.waitForSync((await lab.store.sync(resources.map(({ resource }) => resource))).updates);
    }
  }

  async #open(): Promise<Connection[]> {
    const server = this.#pod("server");
    const targets = [
      { to: "server", server, addresses: addressesOf("server"), offset: 0 },
      { to: "service", server, addresses: SERVICE, offset: SERVICE_PORT_OFFSET },
      { to: "node", server: this.#host("host-a"), addresses: NODE_A, offset: 0 },
    ];
    const opening: Promise<Connection>[] = [];
    for (const from of ["near", "far", "bystander"] as const)
      for (const { addresses, offset, server, to } of targets)
        for (const protocol of ["tcp", "udp"] as const)
          for (const address of addresses) {
            const port = FIRST_PORT + this.#serial++;
            const name = `${from} to ${to} ${protocol}/${address.includes(":") ? 6 : 4}`;
            // A TCP client must not escape by using a port below the server's, which makes it look like the server.
            const clientPort = port + (protocol === "tcp" ? -15_000 : 15_000);
            const client = this.#pod(from);
            opening.push(
              Connection.open({
                name,
                protocol,
                client,
                server,
                address,
                port,
                servicePort: port - offset,
                clientPort,
              }),
            );
          }
    return Promise.all(opening);
  }

  #pod(name: PodName): NetNamespace {
    return must(this.#lab.network.pod(`world/${name}`), name).namespace;
  }

  #host(name: string): NetNamespace {
    return must(this.#lab.network.host(name), name).namespace;
  }
}

/** Waits for a documented deadline on the clock of `performance.now()`. */
function until(deadlineMs: number): Promise<unknown> {
  return waitFor("the deadline has passed", () => performance.now() >= deadlineMs);
}

/** Waits until TCP's retransmissions have been answered by a reset. */
async function awaitResets(connections: readonly Connection[], { change, name }: Step): Promise<void> {
  for (const connection of connections) {
    // The node's own policy allows these, and no reset reaches a deleted pod.
    if (change.deleted !== undefined && connection.plan.name.includes("node")) continue;
    const ends = change.deleted === undefined ? SIDES : (["server"] as const);
    await waitFor(`${connection.plan.name} is reset after ${name}`, () => {
      for (const side of SIDES) connection.received(side);
      return ends.every((side) => connection.isResetAt(side));
    });
  }
}

/**
 * Sends a round on all connections and waits until it has crossed the allowed ones. The server sends first, because
 * its egress is open, so its packet would pass if it were judged in its own direction.
 */
async function exchange(allowed: readonly Connection[], denied: readonly Connection[], round: number): Promise<void> {
  for (const from of SIDES) {
    for (const connection of [...denied, ...allowed]) connection.send(from, round);
    const to = from === "server" ? "client" : "server";
    for (const connection of allowed)
      await waitFor(
        `round ${round} of ${connection.plan.name} reaches the ${to}`,
        () => connection.received(to) === round,
      );
  }
}

export const revocation: Scenario = {
  name: "revocation",
  summary: "Changes of policy, labels and sets end only the connections that they deny, which survive a denial of 30 s",
  async run({ progress }) {
    writeManifest(FILE, world({}));
    const agentEnv = { FELIX_DEFAULTENDPOINTTOHOSTACTION: "ACCEPT" };
    const lab = await Lab.start({ workDir: WORK_DIR, manifestDir: MANIFESTS, agentEnv });
    try {
      await lab.refresh();
      const run = new Run(lab);
      run.addService();
      for (const step of STEPS) {
        await run.step(step);
        progress(
          `${step.name}: ${run.ended} connections stopped, ${run.resumed} resumed and ${run.survived} went on so far`,
        );
      }
      return { ended: run.ended, resumed: run.resumed, survived: run.survived };
    } finally {
      await lab.stop();
    }
  },
};
