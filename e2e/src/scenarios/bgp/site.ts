/** Machines made of network namespaces that run the real Typha, bulrush-bgp, BIRD and FRR, but no kubelet or agent. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, globSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Resource } from "@bulrush/model";
import { type Check, waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { NetNamespace } from "../../harness/lab/namespace.ts";
import { writeManifest } from "../../harness/lab/write-manifest.ts";
import { REPOSITORY } from "../../harness/paths.ts";
import { launchTypha } from "../../harness/launcher.ts";
import { Program } from "../../harness/program.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";

const sh = (script: string): string => execFileSync("bash", ["--norc", "-ec", script], { encoding: "utf8" });

interface NodeOptions {
  /** The Node's address, with the length of its subnet. */
  readonly address: string;
  readonly as: number;
  /** The first three bytes of the pod CIDR. The node's only pod, `NAME-pod`, has the last byte 2. */
  readonly pods: string;
  readonly typha: string;
}

/** Needs private network, mount and PID namespaces, as root, after `prepareLab`. Hosts are created on first use. */
export class BgpSite implements AsyncDisposable {
  readonly #directory: string;
  readonly #frr: string;
  readonly #hosts = new Map<string, NetNamespace>();
  readonly #programs: Program[] = [];

  /** `frr` is the directory of FRR's unpacked packages. */
  constructor(name: string, frr: string) {
    this.#directory = `/run/${name}`;
    this.#frr = frr;
    mkdirSync(join(this.#directory, "manifests"), { recursive: true });
    mkdirSync(join(this.#directory, "etc"));
    // FRR insists on this group, and writes to /var/tmp.
    sh(`echo frrvty:x:999:root | cat /etc/group - >${this.#directory}/etc/group
      mount --bind ${this.#directory}/etc/group /etc/group
      mount -t tmpfs tmpfs /var/tmp`);
  }

  /** Runs `ip` commands on a host, and returns their output. */
  ip(host: string, ...commands: string[]): string {
    const input = commands.join("\n");
    return this.#host(host).run(() => execFileSync("ip", ["-json", "-batch", "-"], { input, encoding: "utf8" }));
  }

  /** Gives `router` an address on its bridge `network`. */
  addNetwork(router: string, network: string, address: string): void {
    this.ip(router, `link add ${network} up type bridge`, `address add ${address} dev ${network}`);
  }

  /** Connects `host` to a network of `router`. The router's port is named after the host, and the host's after the network. */
  plug(host: string, router: string, network: string, address: string): void {
    const { path } = this.#host(host);
    this.ip(router, `link add ${host} up master ${network} type veth peer name ${network} netns ${path}`);
    this.ip(host, `link set ${network} up`, `address add ${address} dev ${network}`);
  }

  /** Replaces the resources in one file of the datastore. */
  apply(file: string, ...resources: Resource[]): void {
    writeManifest(join(this.#directory, "manifests", `${file}.yaml`), resources);
  }

  startTypha(host: string): void {
    const datastore = { DATASTORE_TYPE: "file", BULRUSH_DATASTORE_DIR: join(this.#directory, "manifests") };
    const env = { ...datastore, USE_POD_CIDR: "true", TYPHA_SERVERHOST: "0.0.0.0" };
    this.#programs.push(launchTypha({ env, ...this.#placeOf(host, "typha") }));
  }

  /** Registers a Node, gives it a pod, and starts bulrush-bgp and BIRD. */
  startNode(name: string, { address, as, pods, typha }: NodeOptions): void {
    const annotations = { "projectcalico.org/IPv4Address": address, "projectcalico.org/ASNumber": String(as) };
    const spec = { podCIDRs: [`${pods}.0/24`] };
    this.apply(name, { apiVersion: "v1", kind: "Node", metadata: { name, annotations }, spec });
    this.ip(
      name,
      `link add pod up type veth peer name eth0 netns ${this.#host(`${name}-pod`).path}`,
      `address add ${pods}.1/32 dev pod`,
      `route add ${pods}.2 dev pod`,
    );
    this.ip(`${name}-pod`, "link set eth0 up", `address add ${pods}.2/30 dev eth0`, `route add default via ${pods}.1`);
    const directory = { BULRUSH_BGP_DIR: join(this.#directory, name) };
    const env = { ...directory, FELIX_FELIXHOSTNAME: name, FELIX_TYPHAADDR: `${typha}:5473` };
    this.#programs.push(
      Program.start({ name: "bulrush-bgp", env, ...this.#placeOf(name, "bgp") }),
      new Program(join(REPOSITORY, "packages/addons/bgp/bin/bulrush-bird"), {
        env: directory,
        ...this.#placeOf(name, "bird"),
      }),
    );
  }

  /** Starts FRR with these lines in its `router bgp` section. */
  async startRouter(host: string, as: number, lines: readonly string[]): Promise<void> {
    const directory = join(this.#directory, host);
    mkdirSync(directory);
    writeFileSync(join(directory, "zebra.conf"), "");
    writeFileSync(
      join(directory, "bgpd.conf"),
      [`router bgp ${as}`, "no bgp ebgp-requires-policy", ...lines, ""].join("\n"),
    );
    const env = { LD_LIBRARY_PATH: globSync(`${this.#frr}/{,usr/}lib/*-linux-gnu{,/frr}`).join(":") };
    for (const daemon of ["zebra", "bgpd"]) {
      const file = join(directory, daemon);
      const args = `-u root -g root -P 0 --log stdout -f ${file}.conf -i ${file}.pid -z ${directory}/zserv --vty_socket ${directory}`;
      const options = { args: args.split(" "), env, ...this.#placeOf(host, daemon) };
      this.#programs.push(new Program(join(this.#frr, "usr/lib/frr", daemon), options));
      await this.until(`${daemon} on ${host}`, () => existsSync(`${file}.vty`));
    }
  }

  birdc(node: string, command: string): string {
    return sh(`birdc -s ${this.#directory}/${node}/bird.ctl '${command}'`);
  }

  /** Returns the sorted gateways of each route in a host's main table. */
  routes(host: string): Map<string, string[]> {
    type Hop = { readonly gateway?: string };
    const routes = JSON.parse(this.ip(host, "route show")) as (Hop & { dst: string; nexthops?: Hop[] })[];
    return new Map(
      routes.map((route) => [route.dst, (route.nexthops ?? [route]).flatMap(({ gateway }) => gateway ?? []).sort()]),
    );
  }

  expectGateways(host: string, destination: string, gateways: readonly string[]): Promise<void> {
    return this.until(`${host} to route ${destination} through [${gateways.join()}]`, () =>
      assert.deepEqual(this.routes(host).get(destination), gateways),
    );
  }

  /** Requires that packets pass in both directions at once: the address must answer a closed port with a reset. */
  async assertReaches(host: string, address: string): Promise<void> {
    const connect = ["timeout", "10", "bash", "--norc", "-c", `exec 3<>/dev/tcp/${address}/9`];
    const { stderr } = await execa("nsenter", [`--net=${this.#host(host).path}`, ...connect], {
      reject: false,
      env: { LC_ALL: "C" },
    });
    assert.match(stderr, /Connection refused/, `${host} cannot reach ${address}: ${stderr || "no answer"}`);
  }

  async until(description: string, check: Check): Promise<void> {
    const onRetry = (): void => {
      for (const program of this.#programs) program.assertRunning();
    };
    const diagnostics = (): string => sh(`tail -n 5 ${this.#directory}/*.log`);
    await waitFor(description, check, { ...CLUSTER_WAIT, intervalMs: 250, onRetry, diagnostics });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#programs.map((program) => program.stop("SIGKILL")));
    for (const host of this.#hosts.values()) host.close();
  }

  #host(name: string): NetNamespace {
    const existing = this.#hosts.get(name);
    if (existing !== undefined) return existing;
    const host = NetNamespace.create(name);
    this.#hosts.set(name, host);
    // With two planes, a reply may take the other one.
    host.run(() => sh("ip link set lo up; sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.{all,default}.rp_filter=0"));
    return host;
  }

  #placeOf(host: string, program: string): { namespace: NetNamespace; logFile: string } {
    return { namespace: this.#host(host), logFile: join(this.#directory, `${host}-${program}.log`) };
  }
}
