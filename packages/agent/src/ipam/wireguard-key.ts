import { DatastoreError, type DatastoreWriter } from "@bulrush/datastore";
import { isObject, type NodeResource } from "@bulrush/model";
import { calicoId, retryOnConflict } from "./ipam-records.ts";

export interface WireguardKeyOptions {
  readonly node: string;
  readonly family: 4 | 6;
  /** The base64-encoded public key, or "" to remove the key. */
  readonly publicKey: string;
  readonly signal: AbortSignal;
}

const FIELD = { 4: "wireguardPublicKey", 6: "wireguardPublicKeyV6" } as const;

/**
 * Writes a WireGuard public key to the Node's status, preserving concurrent updates. Returns false if the key is
 * already current.
 *
 * @throws DatastoreError DATASTORE_NOT_FOUND if the Node does not exist, or any error from the writer.
 */
export async function publishWireguardKey(writer: DatastoreWriter, options: WireguardKeyOptions): Promise<boolean> {
  const { family, node: name, publicKey, signal } = options;
  const field = FIELD[family];
  const isWritten = await retryOnConflict(`Node ${name}`, async () => {
    const stored = await writer.get(calicoId("Node", name), signal);
    if (stored === undefined) return undefined;
    const node = stored.resource as NodeResource;
    const { [field]: before = "", ...rest } = isObject(node.status) ? node.status : {};
    if (before === publicKey) return false;
    const status = publicKey === "" ? rest : { ...rest, [field]: publicKey };
    await writer.update({ ...node, status }, stored.revision, signal);
    return true;
  });
  if (isWritten !== undefined) return isWritten;
  throw new DatastoreError(`Cannot publish the WireGuard key: Node ${name} not found`, {
    code: "DATASTORE_NOT_FOUND",
    data: { node: name },
  });
}
