import { NETWORKING_ANNOTATION } from "@bulrush/model";
import { datastoreCodeOf } from "../../api/errors.ts";
import { type NodeTarget, openNodeClient } from "./node-client.ts";

const CONDITION = "NetworkUnavailable";
const REASON = "BulrushIsUp";

/** The addresses and network condition that a node publishes so that other nodes can reach its pods. */
export interface NodeNetwork {
  /**
   * The node's addresses, at most one entry per IP family. `nodeAddress` includes the prefix length: "192.0.2.7/24".
   */
  readonly addresses: readonly { family: 4 | 6; nodeAddress: string; tunnelAddress: string }[];
  /** Whether to set the Node condition `NetworkUnavailable=False`. If false, the condition is left unchanged. */
  readonly available: boolean;
  /** The VXLAN mode, by default "Always", or "BGP", with which the tunnel addresses are not published. */
  readonly mode?: "Always" | "CrossSubnet" | "BGP";
}

interface NodeState {
  readonly annotations: Readonly<Record<string, string>>;
  readonly condition: { readonly status?: string; readonly reason?: string } | undefined;
  /** The message of the kubelet's Ready condition. */
  readonly readyMessage: string;
}

interface NodeChange {
  /** The annotations to set. A null value removes the annotation. */
  readonly annotations: Readonly<Record<string, string | null>>;
  readonly condition: Readonly<Record<string, string>> | undefined;
}

/**
 * Writes `network` to a Kubernetes Node. Needs `get` on nodes and `patch` on nodes/status.
 *
 * @returns Whether the Node had to be changed.
 * @throws DatastoreError if a request fails or the datastore is not Kubernetes.
 */
export function publishNodeNetwork(target: NodeTarget, network: NodeNetwork): Promise<boolean> {
  const now = new Date(target.clock.nowMs()).toISOString();
  const available = {
    status: "False",
    reason: REASON,
    message: "Bulrush provides the pod network on this node",
    lastHeartbeatTime: now,
    lastTransitionTime: now,
  };
  return patchNode(target, ({ condition }) => ({
    annotations: annotationsOf(network),
    condition: network.available && condition?.status !== "False" ? available : undefined,
  }));
}

/**
 * Removes the annotations and condition set by {@link publishNodeNetwork}. Returns whether the Node changed. A deleted
 * Node is not an error.
 */
export async function withdrawNodeNetwork(target: NodeTarget): Promise<boolean> {
  try {
    return await patchNode(target, ({ annotations, condition }) => ({
      annotations: NETWORKING_ANNOTATION in annotations ? annotationsOf({ addresses: [] }) : {},
      condition: condition?.reason === REASON ? { $patch: "delete" } : undefined,
    }));
  } catch (error) {
    if (datastoreCodeOf(error) === "DATASTORE_NOT_FOUND") return false;
    throw error;
  }
}

/**
 * Returns the kubelet's message if it reports that the container runtime has no usable CNI configuration.
 *
 * @throws DatastoreError as {@link publishNodeNetwork} does.
 */
export async function runtimeNetworkError(target: NodeTarget): Promise<string | undefined> {
  let error: string | undefined;
  await patchNode(target, ({ readyMessage }) => {
    if (readyMessage.includes("NetworkReady=false")) error = readyMessage;
    return { annotations: {}, condition: undefined };
  });
  return error;
}

function annotationsOf({ addresses, mode = "Always" }: Omit<NodeNetwork, "available">): NodeChange["annotations"] {
  const value = mode === "Always" ? "true" : mode;
  const annotations: Record<string, string | null> = { [NETWORKING_ANNOTATION]: addresses.length > 0 ? value : null };
  for (const family of [4, 6]) {
    const entry = addresses.find((address) => address.family === family);
    annotations[`projectcalico.org/IPv${family}Address`] = entry?.nodeAddress ?? null;
    annotations[`projectcalico.org/IPv${family}VXLANTunnelAddr`] = entry && mode !== "BGP" ? entry.tunnelAddress : null;
  }
  return annotations;
}

async function patchNode(target: NodeTarget, plan: (state: NodeState) => NodeChange): Promise<boolean> {
  const { node } = target;
  using client = await openNodeClient(target, "Pod networking");
  const { path, send } = client;
  const { metadata, status } = (await send({ op: `Get Node ${node}`, path })) as {
    metadata?: { annotations?: Record<string, string> };
    status?: { conditions?: { type: string; status?: string; reason?: string; message?: string }[] };
  };
  const current = metadata?.annotations ?? {};
  const { annotations, condition } = plan({
    annotations: current,
    condition: status?.conditions?.find(({ type }) => type === CONDITION),
    readyMessage: status?.conditions?.find(({ type }) => type === "Ready")?.message ?? "",
  });
  const changed = Object.entries(annotations).filter(([name, value]) => (current[name] ?? null) !== value);
  if (changed.length === 0 && condition === undefined) return false;
  await send({
    op: `Patch the status of Node ${node}`,
    method: "PATCH",
    path: `${path}/status`,
    // A strategic merge patch merges conditions by type, which preserves the kubelet's conditions.
    headers: { "content-type": "application/strategic-merge-patch+json" },
    body: JSON.stringify({
      metadata: { annotations: Object.fromEntries(changed) },
      ...(condition && { status: { conditions: [{ type: CONDITION, ...condition }] } }),
    }),
  });
  return true;
}
