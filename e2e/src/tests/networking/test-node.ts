import { execFile, execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import type { KubeObject } from "../../harness/kube/kube-admin.ts";
import type { KubeServer } from "../../harness/kube/kube-server.ts";
import { putObject } from "../../harness/lab/kubernetes-store.ts";
import { NetNamespace } from "../../harness/lab/namespace.ts";
import { launchAgent } from "../../harness/launcher.ts";
import type { Program } from "../../harness/program.ts";

const run = promisify(execFile);
const ECHO_PORT = 8080;

/** Runs ip(8) commands in the current network namespace and returns their output. */
export function ip(...commands: string[]): string {
  return execFileSync("ip", ["-batch", "-"], { input: commands.join("\n"), encoding: "utf8" });
}

/** Starts a TCP server in the current network namespace that responds with each client's source address. */
export function serveClientAddress(): void {
  createServer((socket) => socket.on("error", () => {}).end(socket.remoteAddress?.replace("::ffff:", "") ?? ""))
    .listen(ECHO_PORT)
    .unref();
}

/** Returns the source address that the server at `address` sees. Rejects if it is unreachable. */
export async function sourceSeenBy(address: string, from: NetNamespace): Promise<string> {
  const script = `exec cat </dev/tcp/${address}/${ECHO_PORT}`;
  // A top-level Bash whose standard input is a socket reads ~/.bashrc, which can outlast the timeout.
  return (await from.run(() => run("bash", ["--norc", "-c", script], { timeout: 3000 }))).stdout;
}

export interface TestPod {
  readonly namespace: NetNamespace;
  /** Pod IP addresses, in the order of the node's pod CIDRs. */
  readonly addresses: readonly string[];
}

/**
 * A network namespace with an agent, attached to the bridge `br<subnet>` as 192.168.<subnet>.<id> and
 * fd00:<subnet>::<id>.
 */
export class TestNode {
  readonly name: string;
  readonly dir: string;
  readonly object: KubeObject;
  readonly #kube: KubeServer;
  readonly #subnet: number;
  readonly #id: number;
  readonly #env: Readonly<Record<string, string>>;
  #boots = 0;
  namespace: NetNamespace;
  agent: Program | undefined;

  constructor(kube: KubeServer, subnet: number, id: number, env: Readonly<Record<string, string>>) {
    this.name = `n${id}`;
    this.dir = join(kube.directory, this.name);
    this.object = { apiVersion: "v1", kind: "Node", metadata: { name: this.name } };
    this.#kube = kube;
    this.#subnet = subnet;
    this.#id = id;
    this.#env = env;
    mkdirSync(join(this.dir, "net.d"), { recursive: true });
    this.namespace = this.#boot();
  }

  /** Simulates a power failure: discards kernel state and /run, but keeps files on disk. Does not restart the agent. */
  async reboot(): Promise<void> {
    await this.agent?.stop("SIGKILL");
    ip(`link del ${this.name}`);
    rmSync(`/run/${this.name}`, { recursive: true });
    this.namespace = this.#boot();
  }

  #boot(): NetNamespace {
    const [subnet, id, { port }] = [this.#subnet, this.#id, this.#kube];
    const namespace = NetNamespace.create(`${this.name}-${this.#boots++}`);
    ip(
      `link add ${this.name} type veth peer name eth0 address 02:00:00:00:00:${id} netns ${namespace.name}`,
      `link set ${this.name} master br${subnet} up`,
    );
    namespace.run(() => {
      ip(
        "link set lo up",
        "link set eth0 up",
        `addr add 192.168.${subnet}.${id}/24 dev eth0`,
        `addr add fd00:${subnet}::${id}/64 dev eth0 nodad`,
        `route add default via 192.168.${subnet}.1`,
        `route add ::/0 via fd00:${subnet}::1`,
      );
      // The API server listens only on loopback in the test's own network namespace, so proxy it into the node's
      // namespace.
      createServer((client) => {
        const server = connect(port, "127.0.0.1").on("error", () => client.destroy());
        client
          .on("error", () => server.destroy())
          .pipe(server)
          .pipe(client);
      })
        .listen(port)
        .unref();
    });
    return namespace;
  }

  startAgent(...args: string[]): Program {
    this.agent = launchAgent({
      args,
      namespace: this.namespace,
      logFile: join(this.dir, "agent.log"),
      env: {
        FELIX_FELIXHOSTNAME: this.name,
        FELIX_HEALTHENABLED: "true",
        FELIX_HEALTHHOST: "0.0.0.0",
        FELIX_ADMINSOCKETPATH: "none",
        FELIX_ENDPOINTSTATUSPATHPREFIX: "none",
        FELIX_STATEDIR: join(this.dir, "state"),
        FELIX_MTUFILE: join(this.dir, "mtu"),
        FELIX_CNICONFDIR: join(this.dir, "net.d"),
        FELIX_CNIBINDIR: join(this.dir, "bin"),
        FELIX_CNIRESULTDIR: join(this.dir, "results"),
        FELIX_CNIGATEFILE: `/run/${this.name}/gate`,
        ...this.#env,
      },
    });
    return this.agent;
  }

  /** Returns the HTTP status of the readiness probe, followed by its text. */
  async readiness(): Promise<string> {
    const url = `http://192.168.${this.#subnet}.${this.#id}:9099/readiness`;
    const response = await fetch(url, { signal: AbortSignal.timeout(5000) });
    return `${response.status} ${await response.text()}`;
  }

  /** Runs CNI ADD with each plugin of the active configuration, then creates the Pod. Rejects if a plugin fails. */
  async addPod(name: string): Promise<TestPod> {
    const namespace = NetNamespace.create(name);
    const [file = ""] = readdirSync(join(this.dir, "net.d"))
      .filter((entry) => entry.endsWith(".conflist"))
      .sort();
    const { plugins, ...network } = JSON.parse(readFileSync(join(this.dir, "net.d", file), "utf8"));
    const env = {
      PATH: process.env["PATH"],
      CNI_COMMAND: "ADD",
      CNI_CONTAINERID: name,
      CNI_NETNS: namespace.path,
      CNI_IFNAME: "eth0",
      CNI_PATH: join(this.dir, "bin"),
    };
    let prevResult: { ips: { address: string }[] } | undefined;
    for (const plugin of plugins) {
      const running = this.namespace.run(() => run(join(env.CNI_PATH, plugin.type), { env }));
      running.child.stdin?.end(JSON.stringify({ ...network, ...plugin, prevResult }));
      prevResult = JSON.parse((await running).stdout);
    }
    const addresses = prevResult?.ips.map(({ address }) => address.replace(/\/.*/, "")) ?? [];
    namespace.run(serveClientAddress);
    await putObject(this.#kube.admin, {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace: "default" },
      spec: { nodeName: this.name, containers: [{ name: "main", image: "registry.invalid/none" }] },
      status: { phase: "Running", podIP: addresses[0], podIPs: addresses.map((address) => ({ ip: address })) },
    });
    return { namespace, addresses };
  }
}
