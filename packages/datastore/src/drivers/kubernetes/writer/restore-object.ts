/** Restores a policy's previous spec without taking its fields away from the tool that manages it. */
import { withPreviousSpec, withRollback } from "@bulrush/convert";
import type { KubeRequest, KubeTransport } from "@bulrush/kube";
import type { Resource } from "@bulrush/model";

/** A set of fields in the FieldsV1 format. */
interface Fields {
  readonly [name: string]: Fields | undefined;
}

/** An entry of `metadata.managedFields`. */
interface Owner {
  readonly manager: string;
  readonly operation: "Apply" | "Update";
  readonly subresource?: string;
  readonly fieldsV1?: Fields;
}

type Written = Resource & { readonly metadata: { readonly managedFields?: readonly Owner[] } };

const FIELD_MANAGER = "bulrush-restore";

/**
 * Replaces the spec of `object`, which is as the API server returned it, and then removes its deadline. Each write has
 * a resourceVersion as its precondition.
 *
 * The API server gives the fields that a write changes to the writer, so only a second write can pass them on. The
 * deadline stays until then, so that an interrupted restore is found and repeated.
 */
export async function restoreObject(transport: KubeTransport, request: KubeRequest, object: Resource): Promise<void> {
  const put = (body: object): Promise<unknown> =>
    transport.fetch({ ...request, method: "PUT", query: { fieldManager: FIELD_MANAGER }, body: JSON.stringify(body) });
  const written = (await put(withPreviousSpec(object))) as Written;
  const managedFields = handOver(written.metadata.managedFields ?? []);
  await put({ ...written, metadata: { ...withRollback(written, undefined).metadata, managedFields } });
}

/**
 * Takes the spec's fields from the restore and from the reverted change, so that they cause no conflict. If the policy
 * has one evident owner, that gets the restored fields, so that its next apply also removes those that it omits.
 * Otherwise they have no owner: a tool that applies only part of an object would delete them.
 */
function handOver(entries: readonly Owner[]): Owner[] {
  const hasSpec = ({ fieldsV1 }: Owner): boolean => fieldsV1?.["f:spec"] !== undefined;
  const isTrial = ({ manager, fieldsV1 = {} }: Owner): boolean =>
    manager === FIELD_MANAGER || /"f:bulrush\.io\/(?:confirm-by|previous-spec)"/.test(JSON.stringify(fieldsV1));
  const owners = entries.filter((it) => !it.subresource && (it.operation === "Apply" || (hasSpec(it) && !isTrial(it))));
  const heir = owners.length === 1 ? owners.find((it) => hasSpec(it) || isTrial(it)) : undefined;
  const restored = entries.find(({ manager }) => manager === FIELD_MANAGER)?.fieldsV1;
  return entries.map((entry) => {
    if (entry === heir) return { ...entry, fieldsV1: union(entry.fieldsV1, restored) };
    return isTrial(entry) ? { ...entry, fieldsV1: { ...entry.fieldsV1, "f:spec": undefined } } : entry;
  });
}

function union(a: Fields = {}, b: Fields = {}): Fields {
  return Object.fromEntries(Object.keys({ ...a, ...b }).map((name) => [name, union(a[name], b[name])]));
}
