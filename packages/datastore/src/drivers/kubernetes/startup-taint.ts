import { KubeError, type KubeFetch } from "@bulrush/kube";
import { ADDED_TAINT_VALUE, STARTUP_TAINT_KEYS } from "@bulrush/model";
import { type NodeTarget, openNodeClient } from "./node-client.ts";

interface Taint {
  readonly key: string;
  readonly value?: string;
}

/** The fields of a Kubernetes Node that the removal of a taint needs. */
interface TaintedNode {
  readonly metadata?: { readonly name?: string; readonly uid?: string };
  readonly spec?: { readonly taints?: readonly Taint[] };
}

export function isStartupTaint({ key }: Taint): boolean {
  return STARTUP_TAINT_KEYS.includes(key);
}

/** Returns true for a startup taint that Typha added, and false for one with which the operator registers nodes. */
export function isAddedTaint(taint: Taint): boolean {
  return isStartupTaint(taint) && taint.value === ADDED_TAINT_VALUE;
}

/**
 * Removes the startup taint from a Kubernetes Node, whatever its value and effect. Needs `get` and `patch` on nodes.
 *
 * @returns Whether the Node had the taint.
 * @throws DatastoreError if a request fails, or as {@link removeTaints} does.
 */
export async function removeStartupTaint(target: NodeTarget): Promise<boolean> {
  using client = await openNodeClient(target, "The startup taint");
  const { path, send } = client;
  const node = (await send({ op: `Get Node ${target.node}`, path })) as TaintedNode;
  return await removeTaints(send, node, isStartupTaint);
}

/**
 * Removes the taints for which `matches` is true, and returns whether the Node had one. Rejects with the error of `send`
 * if another writer has moved the taint or replaced the Node since it was read. The Node is then unchanged, and the
 * caller can try again.
 */
async function removeTaints(
  send: KubeFetch,
  { metadata, spec }: TaintedNode,
  matches: (taint: Taint) => boolean,
): Promise<boolean> {
  const found = [...(spec?.taints ?? []).entries()].filter(([, taint]) => matches(taint));
  if (found.length === 0) return false;
  // A merge patch replaces the whole list, which would undo another controller's change. A resourceVersion would
  // prevent that, but also conflict with each of the many other writes to a new Node.
  const removals = found.toReversed().flatMap(([index, { key }]) => [
    { op: "test", path: `/spec/taints/${index}/key`, value: key },
    { op: "remove", path: `/spec/taints/${index}` },
  ]);
  const { name = "", uid } = metadata ?? {};
  await send({
    op: `Patch Node ${name}`,
    method: "PATCH",
    path: `/api/v1/nodes/${encodeURIComponent(name)}`,
    headers: { "content-type": "application/json-patch+json" },
    body: JSON.stringify([{ op: "test", path: "/metadata/uid", value: uid }, ...removals]),
  });
  return true;
}

/** A Node is read and patched at most this often, because its agent and other controllers change its taints too. */
const MAX_ATTEMPTS = 5;

/**
 * Removes the taint that Typha added from a Node, and returns whether the Node had it. A deleted Node has none.
 * Rejects with the KubeError of `fetch`.
 */
export async function freeNode(fetch: KubeFetch, name: string): Promise<boolean> {
  const path = `/api/v1/nodes/${encodeURIComponent(name)}`;
  for (let attempt = 1; ; attempt++) {
    try {
      const node = (await fetch({ op: `Get Node ${name}`, path })) as TaintedNode;
      return await removeTaints(fetch, node, isAddedTaint);
    } catch (error) {
      const status = error instanceof KubeError ? error.data["status"] : undefined;
      if (status === 404) return false;
      // The API server reports a failed test of a JSON patch with status 422.
      if (status !== 422 || attempt === MAX_ATTEMPTS) throw error;
    }
  }
}
