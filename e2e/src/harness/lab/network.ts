import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { must } from "@bulrush/base";
import { type Address, cidrOf, formatAddress, formatCidr } from "@bulrush/ip";
import { openRouteConnection, type RouteConnection, type RouteOperation } from "@bulrush/netlink";
import { isInsideKernelTests } from "@bulrush/testkit";
import { isInsideLab } from "./enter.ts";
import { NetNamespace } from "./namespace.ts";
import type { HostPlan, PodPlan } from "./plan.ts";

const GATEWAY4 = "169.254.1.1";
const GATEWAY6 = "fe80::ecee:eeff:feee:eeee";
const HOST_SIDE_MAC = "ee:ee:ee:ee:ee:ee";
export const FABRIC_MAC = "02:fa:b0:00:00:01";
/** The address that Typha listens on, in the network namespace that routes between the simulated hosts. */
export const FABRIC_ADDRESS = "198.18.255.1";

export interface LabHost {
  readonly plan: HostPlan;
  readonly namespace: NetNamespace;
}

export interface LabPod {
  readonly plan: PodPlan;
  readonly namespace: NetNamespace;
}

/** Returns the name that Calico's CNI plugin gives to the host side of a pod's veth pair. */
export function deviceOf({ namespace, name }: { readonly namespace: string; readonly name: string }): string {
  return `cali${createHash("sha1").update(`${namespace}.${name}`).digest("hex").slice(0, 11)}`;
}

function sysctl(path: string, value: string): void {
  writeFileSync(`/proc/sys/net/${path}`, value);
}

/**
 * Disables duplicate address detection and reverse path filtering in the current network namespace. Also enables IP
 * forwarding if `isRouter` is set.
 */
function prepareNamespace(isRouter: boolean): void {
  sysctl("ipv6/conf/default/accept_dad", "0");
  sysctl("ipv6/conf/all/accept_dad", "0");
  sysctl("ipv6/conf/default/router_solicitations", "0");
  sysctl("ipv4/conf/all/rp_filter", "0");
  sysctl("ipv4/conf/default/rp_filter", "0");
  if (!isRouter) return;
  sysctl("ipv4/ip_forward", "1");
  sysctl("ipv6/conf/all/forwarding", "1");
  sysctl("ipv4/icmp_ratelimit", "0");
}

function defaultRouteCidr(family: 4 | 6): string {
  return family === 4 ? "0.0.0.0/0" : "::/0";
}

function macOf(prefix: string, number: number): string {
  const hex = number.toString(16).padStart(8, "0");
  return `${prefix}:${hex.slice(0, 2)}:${hex.slice(2, 4)}:${hex.slice(4, 6)}:${hex.slice(6, 8)}`;
}

/**
 * The virtual network of a test cluster. The test process's own network namespace is the "fabric": a router between
 * the hosts that has a route to every pod, like a cloud network.
 *
 * ```
 *   fabric (this process, Typha)          host                          pod
 *   hX ───────────── veth ─────────────── eth0     caliYYYY ── veth ── eth0
 *   fe80::1 / 169.254.1.1 for eth0        node IP  fe80::ecee… / 169.254.1.1 for the pod
 *   routes: node IP dev hX;               default via the fabric        pod IP/32; default via 169.254.1.1
 *           pod IP via node IP            pod routes from the agent
 * ```
 *
 * Neighbor entries are permanent, so that the first packet of a probe never waits for ARP.
 */
export class LabNetwork {
  readonly #fabric: RouteConnection;
  readonly #hosts = new Map<string, LabHost & { readonly routes: RouteConnection; readonly mac: string }>();
  readonly #pods = new Map<string, LabPod>();
  #serial = 0;

  /** Throws outside a private network namespace, because the fabric changes that namespace's devices and sysctls. */
  constructor() {
    if (!isInsideLab() && !isInsideKernelTests())
      throw new Error("Refusing to change this machine's network. Use runInsideLab() or kernelTests().");
    this.#fabric = openRouteConnection();
    prepareNamespace(true);
    this.#fabric.write({ kind: "change-link", link: "lo", change: { up: true } });
    this.#fabric.write({
      kind: "replace-address",
      address: { device: this.#device(this.#fabric, "lo"), address: `${FABRIC_ADDRESS}/32` },
    });
  }

  get hosts(): readonly LabHost[] {
    return [...this.#hosts.values()];
  }

  get pods(): readonly LabPod[] {
    return [...this.#pods.values()];
  }

  host(name: string): LabHost | undefined {
    return this.#hosts.get(name);
  }

  pod(name: string): LabPod | undefined {
    return this.#pods.get(name);
  }

  /** Turns a host from a router for pods into a plain host. */
  disableForwarding(name: string): void {
    must(this.#hosts.get(name), name).namespace.run(() => {
      sysctl("ipv4/ip_forward", "0");
      sysctl("ipv6/conf/all/forwarding", "0");
    });
  }

  #device(routes: RouteConnection, name: string): number {
    const link = routes.link(name);
    if (link === undefined) throw new Error(`The lab has no device ${name}`);
    return link.index;
  }

  addHost(plan: HostPlan): LabHost {
    const number = ++this.#serial;
    const namespace = NetNamespace.create(`host-${plan.name}`);
    const routes = namespace.run(() => {
      prepareNamespace(true);
      return openRouteConnection();
    });
    const mac = macOf("02:b0", number);
    const fabricLink = `h${number}`;
    // Create the veth pair in the router's namespace, with its peer as `eth0` in the host's namespace.
    this.#fabric.write({
      kind: "add-veth",
      veth: { name: fabricLink, mac: FABRIC_MAC, up: true, peer: { name: "eth0", mac, namespaceFd: namespace.fd } },
    });
    const fabricDevice = this.#device(this.#fabric, fabricLink);
    routes.write({ kind: "change-link", link: "lo", change: { up: true } });
    routes.write({ kind: "change-link", link: "eth0", change: { up: true } });
    const device = this.#device(routes, "eth0");
    const families = new Set(plan.addresses.map((address) => address.family));
    for (const address of plan.addresses) {
      const cidr = formatCidr(cidrOf(address));
      write(routes, { kind: "replace-address", address: { device, address: cidr, noDad: true } });
      write(this.#fabric, { kind: "replace-route", route: { destination: cidr, device: fabricDevice } });
      write(this.#fabric, {
        kind: "replace-neighbor",
        neighbor: { device: fabricDevice, address: formatAddress(address), mac },
      });
    }
    // Configure both IP families, because pods may use a family in which their host has no address.
    for (const family of [4, 6] as const) {
      const via = family === 4 ? GATEWAY4 : "fe80::1";
      write(routes, { kind: "replace-neighbor", neighbor: { device, address: via, mac: FABRIC_MAC } });
      write(routes, {
        kind: "replace-route",
        route: { destination: defaultRouteCidr(family), device, via, onlink: true, scope: "universe" },
      });
      if (!families.has(family)) {
        const link = family === 4 ? "169.254.2.2" : "fe80::2";
        write(this.#fabric, { kind: "replace-neighbor", neighbor: { device: fabricDevice, address: link, mac } });
      }
    }
    const host = { plan, namespace, routes, mac };
    this.#hosts.set(plan.name, host);
    return host;
  }

  removeHost(name: string): void {
    const host = this.#hosts.get(name);
    if (host === undefined) return;
    this.#hosts.delete(name);
    // Delete the veth explicitly to free its name now. The kernel destroys network namespaces asynchronously.
    host.routes.apply([{ kind: "delete-link", link: "eth0" }]);
    host.routes.close();
    host.namespace.close();
  }

  /**
   * Creates a pod's network namespace and veth pair, like a CNI plugin. The agent programs the host's routes to the
   * pod.
   */
  addPod(plan: PodPlan): LabPod {
    const host = this.#hosts.get(plan.host);
    if (host === undefined)
      throw new Error(`Cannot create pod ${plan.name}: the test cluster has no host ${plan.host}`);
    const namespace = NetNamespace.create(`pod-${plan.name.replace("/", "-")}`);
    const mac = macOf("02:90", ++this.#serial);
    const routes = namespace.run(() => {
      prepareNamespace(false);
      return openRouteConnection();
    });
    host.routes.write({
      kind: "add-veth",
      veth: {
        name: plan.interfaceName,
        mac: HOST_SIDE_MAC,
        up: true,
        peer: { name: "eth0", mac, namespaceFd: namespace.fd },
      },
    });
    routes.write({ kind: "change-link", link: "lo", change: { up: true } });
    routes.write({ kind: "change-link", link: "eth0", change: { up: true } });
    const device = this.#device(routes, "eth0");
    const hostDevice = this.#device(host.routes, plan.interfaceName);
    for (const address of plan.addresses) {
      const { family } = address;
      const via = family === 4 ? GATEWAY4 : GATEWAY6;
      write(routes, {
        kind: "replace-address",
        address: { device, address: formatCidr(cidrOf(address)), noDad: true },
      });
      write(routes, { kind: "replace-neighbor", neighbor: { device, address: via, mac: HOST_SIDE_MAC } });
      write(routes, {
        kind: "replace-route",
        route: { destination: defaultRouteCidr(family), device, via, onlink: true, scope: "universe" },
      });
      write(host.routes, {
        kind: "replace-neighbor",
        neighbor: { device: hostDevice, address: formatAddress(address), mac },
      });
      this.#routeThroughFabric(plan, address);
    }
    routes.close();
    const pod = { plan, namespace };
    this.#pods.set(plan.name, pod);
    return pod;
  }

  #routeThroughFabric(plan: PodPlan, address: Address): void {
    const host = this.#hosts.get(plan.host);
    const node = host?.plan.addresses.find((candidate) => candidate.family === address.family);
    const fallback = address.family === 4 ? "169.254.2.2" : "fe80::2";
    const via = node === undefined ? fallback : formatAddress(node);
    const device = this.#fabricDeviceOf(plan.host);
    write(this.#fabric, {
      kind: "replace-route",
      route: { destination: formatCidr(cidrOf(address)), device, via, onlink: true, scope: "universe" },
    });
  }

  #fabricDeviceOf(host: string): number {
    const mac = this.#hosts.get(host)?.mac;
    const number = Number.parseInt((mac ?? "").slice(6).replaceAll(":", ""), 16);
    return this.#device(this.#fabric, `h${number}`);
  }

  removePod(name: string): void {
    const pod = this.#pods.get(name);
    if (pod === undefined) return;
    this.#pods.delete(name);
    const host = this.#hosts.get(pod.plan.host);
    host?.routes.apply([{ kind: "delete-link", link: pod.plan.interfaceName }]);
    const device = this.#fabricDeviceOf(pod.plan.host);
    this.#fabric.apply(
      pod.plan.addresses.map((address) => ({
        kind: "delete-route",
        route: { destination: formatCidr(cidrOf(address)), device },
      })),
    );
    pod.namespace.close();
  }

  close(): void {
    for (const pod of this.pods) this.removePod(pod.plan.name);
    for (const host of this.hosts) this.removeHost(host.plan.name);
    this.#fabric.close();
  }
}

function write(routes: RouteConnection, operation: RouteOperation): void {
  routes.write(operation);
}
