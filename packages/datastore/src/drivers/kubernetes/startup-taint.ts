import { type KubernetesNodeResource, STARTUP_TAINT } from "@bulrush/model";
import { type NodeTarget, openNodeClient } from "./node-client.ts";

/**
 * Removes the startup taint from a Kubernetes Node, whatever its value and effect. Needs `get` and `patch` on nodes.
 *
 * @returns Whether the Node had the taint.
 * @throws DatastoreError if a request fails, or if another writer has moved the taint or replaced the Node since it was
 * read. The Node is then unchanged, and the caller can try again.
 */
export async function removeStartupTaint(target: NodeTarget): Promise<boolean> {
  using client = await openNodeClient(target, "The startup taint");
  const { path, send } = client;
  const { metadata, spec } = (await send({ op: `Get Node ${target.node}`, path })) as KubernetesNodeResource;
  const indexes = (spec?.taints ?? []).flatMap(({ key }, index) => (key === STARTUP_TAINT ? [index] : []));
  if (indexes.length === 0) return false;
  // A merge patch replaces the whole list, which would undo another controller's change. A resourceVersion would
  // prevent that, but also conflict with each of the many other writes to a new Node.
  const removals = indexes.toReversed().flatMap((index) => [
    { op: "test", path: `/spec/taints/${index}/key`, value: STARTUP_TAINT },
    { op: "remove", path: `/spec/taints/${index}` },
  ]);
  await send({
    op: `Patch Node ${target.node}`,
    method: "PATCH",
    path,
    headers: { "content-type": "application/json-patch+json" },
    body: JSON.stringify([{ op: "test", path: "/metadata/uid", value: metadata.uid }, ...removals]),
  });
  return true;
}
