import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { KernelLab } from "./kernel-lab.ts";

const CNI_PATH = ["/usr/lib/cni", "/usr/libexec/cni", "/opt/cni/bin"].find((dir) => existsSync(join(dir, "ptp")));

/** The reason to skip tests that need the standard CNI plugins, or false. Always false with CI=true. */
export const SKIP_WITHOUT_CNI: string | false =
  CNI_PATH === undefined && process.env["CI"] !== "true" && "containernetworking-plugins is not installed";

export const POD_CIDRS: readonly string[] = ["10.65.0.0/24", "fd65::/64"];

/** Returns the IPv4 and IPv6 pod addresses that end in the number `host`. Number 1 is the gateway. */
export function podAddresses(host: number): [string, string] {
  return [`10.65.0.${host}`, `fd65::${host}`];
}

/** A dual-stack {@link KernelLab} whose pods are attached by the real CNI plugins. */
export class CniLab extends KernelLab {
  constructor() {
    super();
    this.addIpv6("fd07::1", "fd07::2", "fd65::/64");
    this.run("ip route add default via 192.168.7.2");
    this.run("sysctl -qw net.ipv6.conf.default.accept_dad=0");
  }

  /** Creates the pod's network namespace and runs CNI ADD. Returns the name of the host-side veth, if there is one. */
  attach(plugin: "ptp" | "bridge" | "macvlan", pod: string, host: number): string {
    this.run(`ip netns add ${pod}`);
    this.run(`ip netns exec ${pod} sysctl -qw net.ipv6.conf.default.accept_dad=0`);
    const [ipv4, ipv6] = podAddresses(host);
    const [gateway4, gateway6] = podAddresses(1);
    const ipam = {
      type: "static",
      addresses: [
        { address: `${ipv4}/24`, gateway: gateway4 },
        { address: `${ipv6}/64`, gateway: gateway6 },
      ],
      routes: [{ dst: "0.0.0.0/0" }, { dst: "::/0" }],
    };
    const config = { cniVersion: "0.4.0", name: "lab", type: plugin, isGateway: true, hairpinMode: true, ipam };
    const output = execFileSync(join(CNI_PATH ?? "", plugin), {
      input: JSON.stringify(config),
      env: { CNI_COMMAND: "ADD", CNI_CONTAINERID: pod, CNI_NETNS: `/run/netns/${pod}`, CNI_IFNAME: "eth0", CNI_PATH },
      encoding: "utf8",
      timeout: 60_000,
    });
    const { interfaces } = JSON.parse(output) as { interfaces: { name: string }[] };
    return interfaces.find(({ name }) => name.startsWith("veth"))?.name ?? "";
  }

  /** Kills the pod's processes and deletes its interface and network namespace. */
  detach(pod: string): void {
    this.killProcesses(pod);
    this.run(`ip -n ${pod} link del eth0`);
    this.run(`ip netns del ${pod}`);
  }
}
