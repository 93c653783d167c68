/** An OCI registry on the machine's loopback interface, which the hosts of a real cluster can use as well. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { waitFor } from "@bulrush/testkit";
import { craneBinary } from "@bulrush/testkit/tools/programs";
import type { Cluster } from "../../harness/real-cluster/cluster.ts";
import { CLUSTER_WAIT } from "../../harness/real-cluster/deadline.ts";

const HOST = "127.0.0.1";
/** Fixed, because the cached chart of the earlier release names its registry. */
const PORT = 5099;
/** The `--registry` of every release. containerd, crane and cosign accept plain HTTP from a loopback address. */
export const RELEASE_REGISTRY: string = `${HOST}:${PORT}/bulrush`;

/** Forwards the registry's address inside a host of the cluster to the Unix socket that the first argument names. */
const RELAY = `net.createServer((client) => stream.pipeline(client, net.connect(process.argv[1]), client, () => {}))
  .listen(${PORT}, "${HOST}")`;

/**
 * Runs `action` with an empty registry, which keeps its blobs in the existing `directory`.
 *
 * @throws Error if the registry's port is in use.
 */
export async function withRegistry<T>(directory: string, action: () => Promise<T>): Promise<T> {
  const serve = [await craneBinary(), "registry", "serve", `--address=${HOST}:${PORT}`, `--disk=${directory}`];
  const crane = spawn("setpriv", ["--pdeathsig=KILL", ...serve], { stdio: ["ignore", "ignore", "pipe"] });
  let log = "";
  crane.stderr.on("data", (chunk) => (log += String(chunk)));
  try {
    // Connecting would also succeed if the port belonged to another program.
    await waitFor("the registry to start", () => log.includes("serving on port") || crane.stderr.readableEnded);
    if (crane.stderr.readableEnded) throw new Error(`Cannot start the registry: ${log}`);
    return await action();
  } finally {
    crane.kill();
  }
}

/**
 * Makes the registry available at the same address on every host of the cluster.
 * The hosts have no link to the machine's network but share its files, so connections pass through a Unix socket.
 */
export async function relayRegistry(cluster: Cluster): Promise<void> {
  const socket = join(cluster.directory, "registry.sock");
  const server = createServer((client) => pipeline(client, connect(PORT, HOST), client, () => {}));
  await once(server.listen(socket).unref(), "listening");
  for (const host of [cluster.controlPlane, ...cluster.nodes.map((node) => node.sandbox)]) {
    host.daemon(process.execPath, ["-e", RELAY, socket]);
    await waitFor("the registry's relay", () => host.shell(`: </dev/tcp/${HOST}/${PORT}`), CLUSTER_WAIT);
  }
}
