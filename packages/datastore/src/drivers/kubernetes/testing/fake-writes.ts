import { isObject, type JsonObject } from "@bulrush/model";
import type { Collection, FakeObjects, StoredObject } from "./fake-objects.ts";

/** A write request for an object or its status subresource. */
export interface FakeWrite {
  readonly method: string;
  readonly collection: Collection;
  readonly root: string;
  readonly namespace: string | undefined;
  /** The object name from the request path. Undefined for a POST. */
  readonly name: string | undefined;
  readonly isStatus: boolean;
  readonly body: JsonObject;
}

export interface FakeResponse {
  readonly code: number;
  readonly reason?: string;
  readonly body: unknown;
}

/** Kinds that have a status subresource. */
const WITH_STATUS: ReadonlySet<string> = new Set(["IPPool", "Tier", "CalicoNodeStatus", "Pod", "Node", "Service"]);

/** Applies a write as an API server would, including preconditions, conflicts and the status subresource. */
export function handleWrite(objects: FakeObjects, write: FakeWrite): FakeResponse {
  const { method, collection, root, namespace, body } = write;
  const metadata = isObject(body["metadata"]) ? body["metadata"] : {};
  const name = write.name ?? String(metadata["name"]);
  const existing = objects
    .list(root)
    .find((object) => object.metadata.name === name && object.metadata.namespace === namespace);
  const failure = (code: number, reason: string, message: string): FakeResponse => ({ code, reason, body: message });
  const label = `${collection.plural} "${name}"`;
  if (method === "POST") {
    if (existing !== undefined) return failure(409, "AlreadyExists", `${label} already exists`);
    return { code: 201, body: objects.put(root, withoutStatus(body, collection, undefined)) };
  }
  if (existing === undefined) return failure(404, "NotFound", `${label} not found`);
  const conditions = method === "DELETE" && isObject(body["preconditions"]) ? body["preconditions"] : metadata;
  const { uid = existing.metadata["uid"], resourceVersion = existing.metadata.resourceVersion } = conditions;
  if (uid !== existing.metadata["uid"])
    return failure(409, "Conflict", `Precondition failed: UID in precondition: ${String(uid)}`);
  if (resourceVersion !== existing.metadata.resourceVersion)
    return failure(409, "Conflict", `${label}: the object has been modified`);
  switch (method) {
    case "DELETE":
      objects.remove(root, namespace, name);
      return { code: 200, body: { kind: "Status", status: "Success" } };
    case "PATCH":
      return { code: 200, body: objects.put(root, merge(existing, body) as unknown as StoredObject) };
    case "PUT": {
      const next = write.isStatus
        ? { ...existing, status: body["status"] }
        : withoutStatus(body, collection, existing["status"]);
      return { code: 200, body: objects.put(root, next) };
    }
    default:
      return failure(405, "MethodNotAllowed", "no");
  }
}

function withoutStatus(body: JsonObject, { kind }: Collection, storedStatus: unknown): StoredObject {
  if (!WITH_STATUS.has(kind)) return body as unknown as StoredObject;
  const { status: _, ...rest } = body;
  return { ...rest, ...(storedStatus !== undefined && { status: storedStatus }) } as unknown as StoredObject;
}

/** Applies a JSON merge patch (RFC 7396). */
function merge(target: unknown, patch: unknown): unknown {
  if (!isObject(patch)) return patch;
  const out: JsonObject = isObject(target) ? { ...target } : {};
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete out[key];
    else out[key] = merge(out[key], value);
  }
  return out;
}
