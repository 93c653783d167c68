/** A top-of-rack router that runs FRR, and a client behind it. */
import assert from "node:assert/strict";
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { configureDeviceScript, type DualStack, hostAddresses } from "../../harness/real-cluster/addresses.ts";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";
import { quote, type Sandbox } from "../../harness/real-cluster/sandbox.ts";
import { frrPackages } from "../../harness/real-cluster/tools.ts";

export const ROUTER: DualStack = hostAddresses(254);
export const ROUTER_AS = 65_000;
export const PASSWORD = "rack-1;{s3cret}";

const outsideAddresses = (host: number): DualStack => [`198.51.100.${host}`, `2001:db8:100::${host}`];
/** The client's network. The nodes have a route to it only if they accept the router's. */
const OUTSIDE_CIDRS: DualStack = ["198.51.100.0/24", "2001:db8:100::/64"];
const GATEWAY = outsideAddresses(1);
export const ALLOWED_CLIENT: DualStack = outsideAddresses(2);
export const DENIED_CLIENT: DualStack = outsideAddresses(3);

/** The host numbers of node-1 to node-4. They are listed because FRR has no graceful restart for dynamic neighbors. */
const NODE_HOSTS = [11, 12, 13, 14];
const STARTUP_MS = 120_000;
const FAMILIES = ["ipv4", "ipv6"];

const PEER_GROUPS = FAMILIES.map(
  (family, index) => `
  neighbor ${family} peer-group
  neighbor ${family} remote-as 64512
  neighbor ${family} password ${PASSWORD}
  ${NODE_HOSTS.map((host) => `neighbor ${hostAddresses(host)[index]} peer-group ${family}`).join("\n")}
  address-family ${family} unicast
    neighbor ${family} activate
    network ${OUTSIDE_CIDRS[index]}
  exit-address-family`,
);

const CONFIGURATION = `
bfd
  profile fast
    receive-interval 100
    transmit-interval 100
  exit
exit
router bgp ${ROUTER_AS}
  bgp router-id ${ROUTER[0]}
  bgp log-neighbor-changes
  no bgp ebgp-requires-policy
  no bgp default ipv4-unicast
  no bgp network import-check
  ${PEER_GROUPS.join("")}`;

/** Prefix for a shell command that runs one of the unpacked programs. */
const LIBRARIES = "LD_LIBRARY_PATH=$(echo frr/{,usr/}lib/*-linux-gnu{,/frr} | tr ' ' :)";

export class Router {
  readonly host: Sandbox;
  /** A machine behind the router, with the addresses ALLOWED_CLIENT and DENIED_CLIENT. */
  readonly client: Sandbox;
  #startedAtMs = 0;

  private constructor(host: Sandbox, client: Sandbox) {
    this.host = host;
    this.client = client;
  }

  /** Starts the router on the nodes' network. Every session needs PASSWORD. */
  static async start(cluster: Cluster): Promise<Router> {
    const host = await cluster.addHost("router", cluster.controlPlane);
    const client = await cluster.addHost("client", host);
    await cluster.controlPlane.shell("ip link set router master br0");
    await client.shell(`
      ${configureDeviceScript("eth0", ALLOWED_CLIENT)}
      ${configureDeviceScript("eth0", DENIED_CLIENT)}
      ${GATEWAY.map((gateway) => `ip route add default via ${gateway}`).join("\n")}`);
    await host.shell(`
      ${configureDeviceScript("eth0", ROUTER)}
      ${configureDeviceScript("client", GATEWAY)}
      echo 1 | tee /proc/sys/net/{ipv4/ip_forward,ipv6/conf/all/forwarding}
      # FRR is installed only in this mount namespace.
      mount -t tmpfs tmpfs /run
      mount -t tmpfs tmpfs /var/tmp
      mkdir -p /run/frr /run/etc/frr
      echo frrvty:x:999:root | cat /etc/group - >/run/etc/group
      touch /run/etc/frr/vtysh.conf
      ln -s ${await frrPackages()} frr
      cp -r frr/etc/pam.d /run/etc
      mount -t overlay -o lowerdir=/run/etc:/etc overlay /etc`);
    const router = new Router(host, client);
    for (const daemon of ["zebra", "bfdd", "bgpd"]) {
      await host.shell(
        `${LIBRARIES} frr/usr/lib/frr/${daemon} -u root -g root -f /dev/null --log stdout &>${daemon}.log &`,
      );
      await waitFor(`FRR's ${daemon}`, () => host.shell(`test -S /run/frr/${daemon}.vty`), CLUSTER_WAIT);
    }
    await router.#vtysh(`configure${CONFIGURATION}`);
    router.#startedAtMs = performance.now();
    return router;
  }

  /**
   * Waits until FRR stops telling new sessions that it has just restarted. A restarting BIRD must not wait for the routes
   * of such a peer (RFC 4724, section 4.1), so it removes them from the kernel until they arrive.
   */
  async finishStartup(): Promise<void> {
    await sleep(Math.max(0, this.#startedAtMs + STARTUP_MS - performance.now()));
  }

  #vtysh(commands: string): Promise<string> {
    return this.host.shell(`${LIBRARIES} frr/usr/bin/vtysh -c ${quote(commands)}`);
  }

  async #configureBgp(lines: readonly string[]): Promise<void> {
    await this.#vtysh(["configure", `router bgp ${ROUTER_AS}`, ...lines].join("\n"));
  }

  /** Advertises more networks to the nodes. */
  advertise(cidrs: readonly string[]): Promise<void> {
    return this.#configureBgp(
      cidrs.flatMap((cidr) => [
        `address-family ${cidr.includes(":") ? "ipv6" : "ipv4"} unicast`,
        `network ${cidr}`,
        "exit-address-family",
      ]),
    );
  }

  setBfd(enabled: boolean): Promise<void> {
    return this.#configureBgp(
      FAMILIES.map((group) =>
        enabled ? `neighbor ${group} bfd\nneighbor ${group} bfd profile fast` : `no neighbor ${group} bfd`,
      ),
    );
  }

  /** Returns the addresses of the peers whose BFD session is up. */
  async bfdPeers(): Promise<string[]> {
    const sessions = JSON.parse(await this.#vtysh("show bfd peers json")) as { peer: string; status: string }[];
    return sessions.filter(({ status }) => status === "up").map(({ peer }) => peer);
  }
}

interface Route {
  readonly dst: string;
  readonly gateway?: string;
  readonly nexthops?: readonly { readonly gateway: string }[];
}

/** Returns the IPv4 and IPv6 routes in a machine's kernel. The `dst` of a host route has no prefix length. */
export async function kernelRoutes(host: Sandbox): Promise<Route[]> {
  const { stdout } = await execa`nsenter --net --target ${host.pid} ip -json route show table all`;
  return JSON.parse(stdout) as Route[];
}

/** Waits until the kernel of `host` routes each destination through exactly these nodes. Polls often enough to be timed. */
export async function expectNextHops(
  host: Sandbox,
  destinations: readonly string[],
  nodes: readonly string[],
): Promise<void> {
  // A node's IPv4, IPv6 and link-local addresses all end with the digit in its name.
  const nodeOf = (gateway: string): string => gateway.replace(/^.*1(\d)$/, "node-$1");
  const check = async (): Promise<void> => {
    const routes = await kernelRoutes(host);
    for (const destination of destinations) {
      const hops = routes
        .filter(({ dst }) => dst === destination)
        .flatMap((route) => route.nexthops ?? [{ gateway: route.gateway ?? "none" }]);
      assert.deepEqual(new Set(hops.map(({ gateway }) => nodeOf(gateway))), new Set(nodes));
    }
  };
  const description = `${basename(host.directory)} to route ${destinations.join(" and ")} through [${nodes.join()}]`;
  await waitFor(description, check, { ...CLUSTER_WAIT, intervalMs: 40 });
}
