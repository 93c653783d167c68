import { existsSync, mkdirSync } from "node:fs";
import { basename, join } from "node:path";
import { waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import {
  CLUSTER_DNS,
  CONTROL_PLANE,
  configureDeviceScript,
  type DualStack,
  hostAddresses,
  POD_CIDRS,
  pluginRanges,
} from "./addresses.ts";
import type { Cgroup } from "./cgroups.ts";
import { issueKubeconfig } from "./control-plane.ts";
import { CLUSTER_WAIT } from "./deadline.ts";
import { type HostLayout, layoutScript } from "./host-layout.ts";
import { BUSYBOX_IMAGE, cloneImageStore } from "./images.ts";
import type { Sandbox } from "./sandbox.ts";

/** For each mode of kube-proxy, a command that succeeds once it has written its rules. */
const PROXY_CHECKS = {
  iptables: "iptables -t nat -S KUBE-SERVICES",
  nftables: "nft list table ip kube-proxy",
  ipvs: "grep -q ^TCP /proc/net/ip_vs",
};

export type ProxyMode = keyof typeof PROXY_CHECKS;

/** Returns the reason why kube-proxy cannot run in IPVS mode, or false if it can. The harness loads no modules. */
export function skipWithoutIpvs(): string | false {
  return !existsSync("/proc/net/ip_vs") && "the kernel has no IPVS, or the module ip_vs is not loaded";
}

/** Sysctls that the kubelet would set machine-wide. Each node sees plain files that already have these values. */
const KUBELET_SYSCTLS = {
  "vm/overcommit_memory": 1,
  "vm/panic_on_oom": 0,
  "kernel/panic": 10,
  "kernel/panic_on_oops": 1,
  "kernel/keys/root_maxkeys": 1_000_000,
  "kernel/keys/root_maxbytes": 25_000_000,
};

const containerdConfig = ({ confDir, binDir }: HostLayout): string => `version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "${BUSYBOX_IMAGE}"
  restrict_oom_score_adj = true  # lowering OOM scores needs CAP_SYS_RESOURCE
  disable_apparmor = true
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "${binDir}"
  conf_dir = "${confDir}"
`;

const KUBELET_CONFIG = {
  apiVersion: "kubelet.config.k8s.io/v1beta1",
  kind: "KubeletConfiguration",
  cgroupDriver: "cgroupfs",
  failCgroupV1: false,
  failSwapOn: false,
  // Make the kubelet fail instead of changing a machine-wide sysctl that is missing from KUBELET_SYSCTLS.
  protectKernelDefaults: true,
  oomScoreAdj: 0,
  // Nodes share the host machine's disk, so stop the kubelet from evicting pods or deleting images when it fills up.
  imageGCHighThresholdPercent: 100,
  evictionHard: { "nodefs.available": "0%", "imagefs.available": "0%", "nodefs.inodesFree": "0%" },
  volumePluginDir: "/var/lib/kubelet/volume-plugins",
  nodeStatusUpdateFrequency: "3s",
  nodeStatusReportFrequency: "5m",
  resolvConf: "",
  clusterDomain: "cluster.local",
  clusterDNS: [CLUSTER_DNS],
};

/** A Kubernetes node: containerd, kubelet and kube-proxy in a sandbox. Its `disk` directory survives reboots. */
export class ClusterNode {
  readonly name: string;
  readonly addresses: DualStack;
  /** The ranges of the node's pods in a cluster without pod CIDRs. */
  readonly pluginRanges: DualStack;
  readonly sandbox: Sandbox;
  readonly layout: HostLayout;
  /** The kubelet runs the manifests in this directory as static pods. */
  readonly staticPodPath: string;
  readonly #host: number;
  readonly #controlPlane: Sandbox;
  #proxyMode: ProxyMode = "iptables";
  #boots = 0;

  /** `host` is the node's number on the node network, from 10 to 99. */
  constructor(sandbox: Sandbox, host: number, controlPlane: Sandbox, layout: HostLayout) {
    this.layout = layout;
    this.name = basename(sandbox.directory);
    this.addresses = hostAddresses(host);
    this.pluginRanges = pluginRanges(host);
    this.sandbox = sandbox;
    this.staticPodPath = join(sandbox.directory, "manifests");
    this.#host = host;
    this.#controlPlane = controlPlane;
  }

  /** Writes the node's images, credentials and configuration. `kubelet` is added to its KubeletConfiguration. */
  async provision(imageStore: string, kubelet: object): Promise<void> {
    const { sandbox } = this;
    mkdirSync(join(sandbox.directory, "disk/var/lib"), { recursive: true });
    await cloneImageStore(imageStore, join(sandbox.directory, "disk/var/lib/containerd"));
    sandbox.write(
      "kubelet.conf",
      await issueKubeconfig(this.#controlPlane, `system:node:${this.name}`, "system:nodes"),
    );
    sandbox.write("kube-proxy.conf", await issueKubeconfig(this.#controlPlane, "system:kube-proxy"));
    sandbox.write("containerd.toml", containerdConfig(this.layout));
    const clientCAFile = join(this.#controlPlane.directory, "pki/ca.crt");
    const { staticPodPath } = this;
    mkdirSync(staticPodPath);
    sandbox.write("kubelet.yaml", {
      ...KUBELET_CONFIG,
      ...kubelet,
      staticPodPath,
      authentication: { x509: { clientCAFile } },
    });
  }

  /**
   * Boots the node with an empty network namespace and /run. The shell commands in `network` run before services start.
   */
  async boot(parent: Cgroup, network: string): Promise<void> {
    // The kubelet would stall on the previous boot's cgroups, so each boot has its own.
    const cgroup = parent.child(`${this.name}-boot-${++this.#boots}`);
    await this.sandbox.start(cgroup);
    await this.#mountFileSystems(cgroup);
    await this.#connect();
    await this.sandbox.shell(network);
    this.sandbox.daemon("containerd", ["--config=containerd.toml"]);
    await waitFor(`containerd on ${this.name}`, () => this.sandbox.shell("ctr version"), CLUSTER_WAIT);
    this.startKubelet();
    await this.#startProxy();
  }

  startKubelet(): void {
    this.sandbox.daemon("kubelet", [
      "--config=kubelet.yaml",
      "--kubeconfig=kubelet.conf",
      `--node-ip=${this.addresses.join()}`,
    ]);
  }

  /** Stops a daemon and waits until it has exited. Containers keep running. */
  async stopDaemon(name: "kubelet" | "kube-proxy" | "coredns"): Promise<void> {
    await this.sandbox.shell(`pid=$(<${name}.pid); kill "$pid"; tail --pid "$pid" -s 0.1 -f /dev/null`);
  }

  /** Simulates a power failure. Deletes eth0 first, because lingering sockets can keep the network namespace alive. */
  async powerOff(): Promise<void> {
    await this.sandbox.shell("ip link delete eth0");
    await this.sandbox.stop();
  }

  /** Restarts kube-proxy in another mode. It removes the previous mode's rules itself. */
  async setProxyMode(mode: ProxyMode): Promise<void> {
    if (mode === this.#proxyMode) return;
    this.#proxyMode = mode;
    await this.stopDaemon("kube-proxy");
    await this.#startProxy();
  }

  async #startProxy(): Promise<void> {
    this.sandbox.daemon("kube-proxy", [
      "--kubeconfig=kube-proxy.conf",
      `--proxy-mode=${this.#proxyMode}`,
      `--cluster-cidr=${POD_CIDRS.join()}`,
      "--oom-score-adj=0",
      // Stop kube-proxy from resizing the conntrack table, because that would affect the whole host machine.
      "--conntrack-max-per-core=0",
    ]);
    const check = PROXY_CHECKS[this.#proxyMode];
    await waitFor(`kube-proxy on ${this.name}`, () => this.sandbox.shell(check), CLUSTER_WAIT);
  }

  async #mountFileSystems(cgroup: Cgroup): Promise<void> {
    const sysctls = Object.entries(KUBELET_SYSCTLS);
    await this.sandbox.shell(`
      mount -t tmpfs tmpfs /run
      umount --lazy /sys
      mount -t sysfs -o ro sysfs /sys
      ${cgroup.mountScript()}
      shadow() { file=$(mktemp -p /run); echo "$2" >"$file"; mount --bind "$file" "/proc/sys/$1"; }
      ${sysctls.map(([name, value]) => `shadow ${name} ${value}`).join("\n")}
      # Overlays let us create mount points without writing to the machine's directories.
      for path in /etc /opt; do
        mkdir -p /run/overlay$path/{upper,work}
        mount -t overlay -o lowerdir=$path,upperdir=/run/overlay$path/upper,workdir=/run/overlay$path/work overlay $path
      done
      echo "127.0.0.1 localhost" >/etc/hosts
      for path in /var/lib /var/log /etc/cni /opt/cni; do
        mkdir -p disk$path $path
        mount --bind disk$path $path
      done
      ${layoutScript(this.layout)}
      # The kubelet needs shared mounts. unshare has already disconnected them from the machine's.
      mount --make-rshared /`);
  }

  async #connect(): Promise<void> {
    const peer = ["name", "eth0", "address", `02:00:00:00:77:${this.#host}`, "netns", this.sandbox.pid];
    await execa`nsenter --net --target ${this.#controlPlane.pid} ip link add ${this.name} up master br0 type veth peer ${peer}`;
    await this.sandbox.shell(`
      ${configureDeviceScript("eth0", this.addresses)}
      ${CONTROL_PLANE.map((gateway) => `ip route add default via ${gateway}`).join("\n")}
      cd /proc/sys/net
      test -d bridge || { echo "br_netfilter is not loaded. Run: modprobe br_netfilter" >&2; exit 1; }
      echo 1 | tee ipv4/ip_forward ipv6/conf/all/forwarding bridge/bridge-nf-call-ip{,6}tables`);
  }
}
