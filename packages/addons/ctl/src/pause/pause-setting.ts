/** Writes the field `enforcementPaused` of the FelixConfigurations. */
import { resourceIdOf } from "@bulrush/convert";
import { type DatastoreWriter, retryConflicts, type StoredResource } from "@bulrush/datastore";
import { CALICO_V3, isObject, type Resource } from "@bulrush/model";

const TYPE = { apiVersion: CALICO_V3, kind: "FelixConfiguration" } as const;
const FIELD = "enforcementPaused";
const NODE_PREFIX = "node.";

/**
 * Pauses or resumes the named nodes, or without names the cluster. Returns, for a pause of the cluster, the nodes whose own
 * FelixConfiguration overrides it. Throws a DatastoreError.
 */
export async function writePauseSetting(
  writer: DatastoreWriter,
  isPaused: boolean,
  nodes: readonly string[],
  signal: AbortSignal,
): Promise<string[]> {
  const stored: Resource[] = [];
  for await (const page of writer.list(TYPE, signal)) for (const { resource } of page) stored.push(resource);
  const namesWith = (value: boolean): string[] =>
    stored.filter((resource) => specOf(resource)[FIELD] === value).map(({ metadata }) => metadata.name);
  const ofNodes = nodes.map((node) => NODE_PREFIX + node);
  const ofCluster = isPaused ? ["default"] : namesWith(true);
  for (const name of nodes.length > 0 ? ofNodes : ofCluster)
    await retryConflicts(async () => {
      const current = await writer.get({ ...TYPE, namespace: "", name }, signal);
      if (isPaused) await setField(writer, name, current, signal);
      else if (current !== undefined) await removeField(writer, current, signal);
    });
  if (!isPaused || nodes.length > 0) return [];
  return namesWith(false).flatMap((name) => (name.startsWith(NODE_PREFIX) ? name.slice(NODE_PREFIX.length) : []));
}

async function setField(
  writer: DatastoreWriter,
  name: string,
  current: StoredResource | undefined,
  signal: AbortSignal,
): Promise<void> {
  if (current === undefined) await writer.create({ ...TYPE, metadata: { name }, spec: { [FIELD]: true } }, signal);
  else if (specOf(current.resource)[FIELD] !== true) {
    const spec = { ...specOf(current.resource), [FIELD]: true };
    await writer.update({ ...current.resource, spec }, current.revision, signal);
  }
}

/** Also deletes a node's FelixConfiguration that had nothing else, such as one that a pause created. */
async function removeField(
  writer: DatastoreWriter,
  { resource, revision }: StoredResource,
  signal: AbortSignal,
): Promise<void> {
  const { [FIELD]: value, ...spec } = specOf(resource);
  if (value !== true) return;
  const { annotations, labels, name } = resource.metadata;
  const isEmpty = [spec, annotations, labels].every((fields) => Object.keys(fields ?? {}).length === 0);
  if (isEmpty && name.startsWith(NODE_PREFIX)) await writer.delete(resourceIdOf(resource), revision, signal);
  else await writer.update({ ...resource, spec }, revision, signal);
}

function specOf({ spec }: Resource): Readonly<Record<string, unknown>> {
  return isObject(spec) ? spec : {};
}
