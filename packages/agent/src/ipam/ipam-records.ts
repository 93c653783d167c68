import { createHash } from "node:crypto";
import { pushAll } from "@bulrush/base";
import type { ResourceId } from "@bulrush/convert";
import {
  cidrToName,
  datastoreCodeOf,
  DatastoreError,
  type DatastoreWriter,
  isWriteConflict,
  type StoredResource,
} from "@bulrush/datastore";
import { type Block, CALICO_V3, isObject, type JsonObject, type Resource } from "@bulrush/model";
import { parseBlock, type ParsedBlock } from "./block.ts";

/** Dependencies shared by all IPAM operations. */
export interface IpamContext {
  readonly writer: DatastoreWriter;
  readonly signal: AbortSignal;
  /** Returns the current Unix time in milliseconds. */
  now(): number;
}

/** Maximum number of attempts for a write that conflicts with other writers. */
export const MAX_IPAM_ATTEMPTS = 100;

export function calicoId(kind: string, name: string): ResourceId {
  return { apiVersion: CALICO_V3, kind, namespace: "", name };
}

/**
 * Returns the name of a BlockAffinity. A name that is too long for Kubernetes is truncated and suffixed with a hash.
 */
export function affinityName(node: string, cidr: string): string {
  const name = `${node}-${cidrToName(cidr)}`;
  if (name.length < 253) return name;
  return `${name.slice(0, 240)}-${createHash("sha256").update(name).digest("hex").slice(0, 11)}`;
}

/** Returns the resource name of an IPAMHandle. Datastores other than etcd require lowercase names. */
function handleName({ type }: DatastoreWriter, handle: string): string {
  return type === "etcdv3" ? handle : handle.toLowerCase();
}

/** Lists all resources of a kind. Returns an empty list if the datastore does not serve the kind. */
export async function listResources({ writer, signal }: IpamContext, kind: string): Promise<readonly StoredResource[]> {
  const resources: StoredResource[] = [];
  try {
    for await (const page of writer.list({ apiVersion: CALICO_V3, kind }, signal)) pushAll(resources, page);
  } catch (error) {
    if (datastoreCodeOf(error) !== "DATASTORE_NOT_FOUND") throw error;
  }
  return resources;
}

interface StoredBlock extends ParsedBlock {
  readonly stored: StoredResource;
}

/**
 * Reads the IPAMBlock for a CIDR. Returns undefined if the block does not exist or is being deleted.
 *
 * @throws DatastoreError DATASTORE_MALFORMED if the block is invalid, because address ownership is then unknown.
 */
export async function getBlock({ writer, signal }: IpamContext, cidr: string): Promise<StoredBlock | undefined> {
  const stored = await writer.get(calicoId("IPAMBlock", cidrToName(cidr)), signal);
  const spec = stored?.resource.spec;
  if (stored === undefined || (isObject(spec) && spec["deleted"] === true)) return undefined;
  const parsed = parseBlock(spec);
  if (parsed !== undefined) return { ...parsed, stored };
  const message = `IPAMBlock ${stored.resource.metadata.name} has an invalid CIDR or inconsistent allocation lists`;
  throw new DatastoreError(message, { code: "DATASTORE_MALFORMED", data: { cidr } });
}

/** Creates a resource. Returns false if it already exists. */
export async function tryCreate(
  { writer, signal }: IpamContext,
  kind: string,
  name: string,
  spec: object,
  labels: Readonly<Record<string, string>> = {},
): Promise<boolean> {
  const metadata = { name, ...(Object.keys(labels).length > 0 && { labels }) };
  try {
    await writer.create({ apiVersion: CALICO_V3, kind, metadata, spec }, signal);
    return true;
  } catch (error) {
    if (datastoreCodeOf(error) === "DATASTORE_ALREADY_EXISTS") return false;
    throw error;
  }
}

/**
 * Applies `change` to the latest version of a block and writes the result, retrying on conflict. Deletes the block if
 * it has neither affinity nor allocations. Returns false if the block does not exist or `change` returns undefined.
 */
export async function updateBlock(
  context: IpamContext,
  cidr: string,
  change: (parsed: ParsedBlock) => Block | undefined,
): Promise<boolean> {
  return retryOnConflict(`IPAMBlock ${cidr}`, async () => {
    const current = await getBlock(context, cidr);
    const block = current && change(current);
    if (current === undefined || block === undefined) return false;
    const { writer, signal } = context;
    const { resource, revision } = current.stored;
    const isUnused = (block.affinity ?? "") === "" && block.allocations.every((index) => index === null);
    if (isUnused) await writer.delete(calicoId("IPAMBlock", resource.metadata.name), revision, signal);
    else await writer.update({ ...resource, spec: block }, revision, signal);
    return true;
  });
}

/** Increments or decrements an IPAMHandle's address count for a block. Deletes the handle when all counts are zero. */
export async function adjustHandleCount(
  context: IpamContext,
  handle: string,
  cidr: string,
  delta: 1 | -1,
): Promise<void> {
  const { writer, signal } = context;
  const id = calicoId("IPAMHandle", handleName(writer, handle));
  await retryOnConflict(`IPAMHandle ${handle}`, async () => {
    const current = await writer.get(id, signal);
    const blocks = current === undefined ? {} : blocksOf(current.resource);
    const count = (blocks[cidr] ?? 0) + delta;
    const counts = Object.entries({ ...blocks, [cidr]: count }).filter(([, remaining]) => remaining > 0);
    const spec = { handleID: handle, block: Object.fromEntries(counts), deleted: false };
    if (current === undefined) {
      if (counts.length > 0)
        await writer.create({ apiVersion: CALICO_V3, kind: id.kind, metadata: { name: id.name }, spec }, signal);
    } else if (counts.length > 0) await writer.update({ ...current.resource, spec }, current.revision, signal);
    else await writer.delete(id, current.revision, signal);
  });
}

/** Calls `release` for each block of a handle, then deletes the handle. Returns false if the handle does not exist. */
export async function removeHandle(
  { writer, signal }: IpamContext,
  handle: string,
  release: (cidr: string) => Promise<unknown>,
): Promise<boolean> {
  const id = calicoId("IPAMHandle", handleName(writer, handle));
  let existed = false;
  await retryOnConflict(`IPAMHandle ${handle}`, async () => {
    const current = await writer.get(id, signal);
    if (current === undefined) return;
    existed = true;
    for (const cidr of Object.keys(blocksOf(current.resource))) await release(cidr);
    await writer.delete(id, current.revision, signal);
  });
  return existed;
}

/** Returns an IPAMHandle's address counts by block CIDR. The result is empty if the handle is being deleted. */
function blocksOf({ spec }: Resource): Readonly<Record<string, number>> {
  const { block, deleted } = isObject(spec) ? spec : ({} as JsonObject);
  if (!isObject(block) || deleted === true) return {};
  return Object.fromEntries(Object.entries(block).flatMap(([cidr, n]) => (typeof n === "number" ? [[cidr, n]] : [])));
}

/**
 * Runs a read-modify-write operation and retries it if another writer changed, created or deleted the resource.
 *
 * @throws DatastoreError DATASTORE_CONFLICT after MAX_IPAM_ATTEMPTS attempts.
 */
export async function retryOnConflict<T>(resourceName: string, run: () => Promise<T>): Promise<T> {
  for (let attempt = 1; attempt <= MAX_IPAM_ATTEMPTS; attempt++) {
    try {
      return await run();
    } catch (error) {
      if (!isWriteConflict(error)) throw error;
    }
  }
  throw new DatastoreError(`Failed to update ${resourceName}: still conflicting after ${MAX_IPAM_ATTEMPTS} attempts`, {
    code: "DATASTORE_CONFLICT",
  });
}

/** Lists the IPAM blocks, skipping any that are invalid or being deleted. */
export async function listBlocks(context: IpamContext): Promise<readonly ParsedBlock[]> {
  const resources = await listResources(context, "IPAMBlock");
  return resources.flatMap(({ resource }) => parseBlock(resource.spec) ?? []);
}
