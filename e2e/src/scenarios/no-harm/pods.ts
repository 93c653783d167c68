/** The server, which runs on node-1, and the clients, which run on node-2 and use the network as soon as they start. */
import { buildArchive } from "../../harness/real-cluster/images.ts";
import { firstPacketPrograms } from "../../harness/real-cluster/tools.ts";

export const IMAGE = "registry.example.com/first-packet:1";
export const SERVER_NODE = "node-1";
export const CLIENT_NODE = "node-2";
/** The server's port that policies close to denied clients. */
export const GUARDED_PORT = 8080;
/** The server's port that is open to everyone. Reaching it proves that a denied client has a network. */
export const PUBLIC_PORT = 8082;
/** A namespace in which Pod Security refuses the clients. */
export const RESTRICTED_NAMESPACE = "restricted";

/** The short name makes resolvers walk the search list, as most applications do. */
const SERVICE = "server.default";
const TIMEOUT_MS = 20_000;
const DENIED_TIMEOUT_MS = 500;

/** Returns the path of an archive with the image of all pods. */
export async function buildImage(): Promise<string> {
  return buildArchive("first-packet", IMAGE, { "/bin": await firstPacketPrograms() }, ["--cmd=sleep 2147483647"]);
}

function pod(name: string, app: string, node: string, spec: object, namespace = "default"): object {
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, namespace, labels: { app } },
    spec: {
      nodeSelector: { "kubernetes.io/hostname": node },
      restartPolicy: "Never",
      terminationGracePeriodSeconds: 1,
      // The kubelet polls for mounted volumes, which would blur the time that a pod takes to start.
      automountServiceAccountToken: false,
      ...spec,
    },
  };
}

const PORTS = [GUARDED_PORT, PUBLIC_PORT];

/** The objects that outlive the clients. `witness` is a denied client that shows whether a policy is in effect. */
export const FIXTURE: readonly object[] = [
  pod("server", "server", SERVER_NODE, {
    containers: [{ name: "main", image: IMAGE, command: ["go", "serve", ...PORTS.map(String)] }],
  }),
  pod("witness", "denied", CLIENT_NODE, { containers: [{ name: "main", image: IMAGE }] }),
  {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name: "server" },
    spec: { selector: { app: "server" }, ports: PORTS.map((port) => ({ name: `tcp-${port}`, port })) },
  },
  {
    apiVersion: "v1",
    kind: "Namespace",
    metadata: { name: RESTRICTED_NAMESPACE, labels: { "pod-security.kubernetes.io/enforce": "restricted" } },
  },
];

/** Returns the witness's command that tries the server's Service and prints a `Result`. */
export function witnessCommand(port: number): string {
  return `musl witness lookup ${SERVICE} ${port} 0 1000 || true`;
}

/** A line of output of the programs in e2e/tools/first-packet. `error` is empty on success. */
export interface Result {
  readonly label: string;
  readonly ms: number;
  readonly retransmissions: number;
  readonly error: string;
}

/**
 * - `allowed` and `denied` perform all their actions at once, and exit.
 * - `one-datagram` sends one datagram and exits without waiting for anything.
 * - `post-start` and `sidecar` start their main container only after a postStart hook has reached the Service.
 * - `static` is a static pod. `unmirrored` is one whose mirror pod is refused, so no policy can admit it by label.
 */
export type Kind = "allowed" | "denied" | "one-datagram" | "post-start" | "sidecar" | "static" | "unmirrored";

export interface Client {
  readonly kind: Kind;
  readonly name: string;
  readonly manifest: object;
  /** Labels of the results that must be successes. */
  readonly required: readonly string[];
  /** The lines that the server logs if the client's first datagrams and SYNs arrive. */
  readonly packets: readonly string[];
}

/** Describes a client. `id` is unique and a valid source port. `server` has the server's IPv4 and IPv6 address. */
export function describeClient(kind: Kind, id: number, server: readonly string[]): Client {
  const port = kind === "unmirrored" ? PUBLIC_PORT : GUARDED_PORT;
  const required: string[] = [];
  const packets: string[] = [];
  const commands: string[] = [];
  const act = (label: string, command: string): string => {
    required.push(label);
    return command.replace(" ", ` '${label}' `);
  };
  const tail = `${port} ${id} ${TIMEOUT_MS}`;

  for (const [family, address] of server.slice(0, kind === "one-datagram" ? 1 : 2).entries()) {
    const version = family === 0 ? 4 : 6;
    commands.push(act(`IPv${version} datagram`, `glibc send ${address} ${tail}`));
    packets.push(`datagram ${version} ${port} ${id}`);
    if (kind === "one-datagram") continue;
    packets.push(`syn ${version} ${port} ${id}`);
    if (kind !== "denied") {
      commands.push(act(`IPv${version} connect`, `glibc connect ${address} ${tail}`));
      continue;
    }
    // Keep sending until the network is known to work, to catch a gap between its opening and the server's rules.
    const repeated = `glibc repeated send ${address} ${port} ${id}-repeated 0 >/dev/null`;
    const control = act(`IPv${version} public port`, `glibc connect ${address} ${PUBLIC_PORT} ${id} ${TIMEOUT_MS}`);
    packets.push(`datagram ${version} ${port} ${id}-repeated`);
    commands.push(
      `glibc denied connect ${address} ${port} ${id} ${DENIED_TIMEOUT_MS}`,
      `while ${repeated}; [ ! -e /tmp/${version} ]; do usleep 20000; done`,
      `{ ${control}; touch /tmp/${version}; }`,
    );
  }
  if (kind !== "denied" && kind !== "one-datagram") {
    required.push("Go request");
    commands.push(
      act("glibc lookup", `glibc lookup ${SERVICE} ${tail}`),
      act("musl lookup", `musl lookup ${SERVICE} ${tail}`),
      `go get 'Go request' http://${SERVICE}:${port}`,
      act("retried connect", `glibc retry ${server[0]} ${tail}`),
    );
  }
  const script = `echo started; ${commands.join(" & ")} & wait; echo finished`;
  const main = { name: "main", image: IMAGE, command: ["sh", "-c", script] };

  let spec: object = { containers: [main] };
  if (kind === "post-start" || kind === "sidecar") {
    // The kubelet discards a hook's output, so the hook writes to the container's log.
    const command = ["sh", "-c", `${act("hook", `glibc retry ${SERVICE} ${tail}`)} >/proc/1/fd/1`];
    const hooked = { name: "hooked", image: IMAGE, lifecycle: { postStart: { exec: { command } } } };
    spec =
      kind === "sidecar"
        ? { initContainers: [{ ...hooked, restartPolicy: "Always" }], containers: [main] }
        : { containers: [hooked, main] };
  }
  const name = `${kind}-${id}`;
  const namespace = kind === "unmirrored" ? RESTRICTED_NAMESPACE : "default";
  const manifest = pod(name, kind === "denied" ? "denied" : "allowed", CLIENT_NODE, spec, namespace);
  return { kind, name, manifest, required, packets };
}
