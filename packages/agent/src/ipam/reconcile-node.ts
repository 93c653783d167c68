import { DatastoreError, type DatastoreWriter } from "@bulrush/datastore";
import { parseAddress } from "@bulrush/ip";
import { isObject, type NodeResource, sameValue } from "@bulrush/model";
import type { HandleOwner } from "./block.ts";
import { parsePool, type AddressPool, eligiblePools } from "./eligible-pools.ts";
import { assignAddress, claimAddress, releaseAddress, releaseHandle, findAllocation, type Allocation } from "./ipam.ts";
import { calicoId, type IpamContext, listResources, retryOnConflict } from "./ipam-records.ts";
import { type IpamSettings, readIpamSettings } from "./ipam-settings.ts";
import { planTunnelAddress, type TunnelPlan, type TunnelAddressState } from "./plan-tunnel-address.ts";
import {
  ADDRESSED_TUNNELS,
  tunnelAddressOf,
  tunnelAttributes,
  tunnelHandle,
  type AddressedTunnel,
  withTunnelAddress,
} from "./tunnel-kind.ts";

export interface TunnelAddressOptions {
  /** The name of the Node. */
  readonly node: string;
  readonly signal: AbortSignal;
  /** Returns the current Unix time in milliseconds. */
  readonly now: () => number;
  /** Releases every tunnel address of the node, regardless of the pools. Default false. */
  readonly releaseAll?: boolean;
}

/** The outcome of reconciling one tunnel device's address. */
export interface TunnelAddressResult {
  readonly kind: AddressedTunnel;
  readonly plan: TunnelPlan;
  /** The Node's previous tunnel address, or "" if it was unset. */
  readonly before: string;
  /** The Node's new tunnel address, or "" if unset. */
  readonly after: string;
}

/**
 * Assigns the tunnel addresses that a node's IP pools require and releases the rest. Writes the Node at most once. The
 * operation is idempotent, and uses IPAM handles to clean up after an interrupted run. On an error, it releases the
 * newly assigned addresses.
 *
 * @throws DatastoreError DATASTORE_NOT_FOUND if the Node does not exist, DATASTORE_FAILED if no address is free or
 * another writer changed the tunnel addresses, or any error from the writer.
 */
export async function reconcileTunnelAddresses(
  writer: DatastoreWriter,
  options: TunnelAddressOptions,
): Promise<readonly TunnelAddressResult[]> {
  const { node: name, signal, now } = options;
  const context: IpamContext = { writer, signal, now };
  const node = await readNode(context, name);
  const pools = (await listResources(context, "IPPool")).map(({ resource }) => resource);
  const settings = await readIpamSettings(context);
  const allPools = pools.flatMap((pool) => parsePool(pool) ?? []);
  const results: TunnelAddressResult[] = [];
  const assigned: string[] = [];
  try {
    for (const kind of ADDRESSED_TUNNELS) {
      const eligible = options.releaseAll === true ? [] : eligiblePools(kind, node, pools);
      const before = tunnelAddressOf(kind, node);
      const address = parseAddress(before);
      const allocation = address && (await findAllocation(context, allPools, address));
      const device = { kind, node: name, pools: eligible, address: before, assignment: allocation?.observed };
      const plan = planTunnelAddress(device);
      const after = await executePlan(context, { ...device, plan, allocation, settings }, assigned);
      results.push({ kind, plan, before, after });
    }
    await writeNode(context, name, results);
    return results;
  } catch (error) {
    // Releasing the new addresses is best effort. The next reconciliation finds leftovers through their IPAM handles.
    for (const handle of assigned) await releaseHandle(context, handle, settings).catch(() => false);
    throw error;
  }
}

async function readNode({ writer, signal }: IpamContext, name: string): Promise<NodeResource> {
  const stored = await writer.get(calicoId("Node", name), signal);
  if (stored !== undefined) return stored.resource as NodeResource;
  throw new DatastoreError(`Cannot reconcile tunnel addresses: Node ${name} not found`, {
    code: "DATASTORE_NOT_FOUND",
    data: { node: name },
  });
}

/** A tunnel device's current state and planned action. */
interface Step extends TunnelAddressState {
  readonly pools: readonly AddressPool[];
  /** The IPAM allocation of the device's current address, or undefined if the address is unassigned. */
  readonly allocation: Allocation | undefined;
  readonly plan: TunnelPlan;
  readonly settings: IpamSettings;
}

/**
 * Performs the planned IPAM action for a tunnel device. Returns the device's resulting address, or "" if the address is
 * cleared.
 *
 * @param assigned Receives the IPAM handle if an address may have been assigned to it. It must be released on an error.
 */
async function executePlan(context: IpamContext, step: Step, assigned: string[]): Promise<string> {
  const { kind, node, pools, address: before, allocation, plan, settings } = step;
  if (plan.action === "keep") return before;
  const handle = tunnelHandle(kind, node);
  const owner: HandleOwner = { handle, attributes: tunnelAttributes(kind, node) };
  if (plan.action === "reclaim") {
    // Release any address that an interrupted reconciliation left allocated to the tunnel device's IPAM handle.
    if (allocation?.observed.handle !== handle) await releaseHandle(context, handle, settings);
    if (allocation !== undefined && (await claimAddress(context, allocation, owner))) return before;
  } else {
    const byHandle = plan.release === "handle" || plan.release === "handle-else-address";
    const isReleased = byHandle && (await releaseHandle(context, handle, settings));
    const byAddress = plan.release === "address" || (plan.release === "handle-else-address" && !isReleased);
    if (byAddress && allocation !== undefined) await releaseAddress(context, allocation, settings);
    if (plan.action === "clear") return "";
  }
  // A reclaimed address is not listed, because the Node keeps using it after an error.
  assigned.push(handle);
  return assignAddress(context, { node, pools, owner, settings });
}

/** Writes the tunnel addresses to the latest version of the Node, preserving its other fields. */
async function writeNode(
  { writer, signal }: IpamContext,
  name: string,
  results: readonly TunnelAddressResult[],
): Promise<void> {
  await retryOnConflict(`Node ${name}`, async () => {
    const stored = await writer.get(calicoId("Node", name), signal);
    const node = stored?.resource as NodeResource | undefined;
    if (stored === undefined || node === undefined || results.some((result) => hasConcurrentChange(node, result))) {
      const message = `Cannot update Node ${name}: another writer deleted it or changed its tunnel addresses`;
      // DATASTORE_CONFLICT would retry the write with tunnel addresses chosen for an outdated version of the Node.
      throw new DatastoreError(message, { code: "DATASTORE_FAILED", data: { node: name } });
    }
    let desired = node;
    for (const { kind, after } of results) {
      if (after !== tunnelAddressOf(kind, node)) desired = withTunnelAddress(kind, desired, after);
    }
    if (!sameValue(desired.spec, isObject(node.spec) ? node.spec : {}))
      await writer.update(desired, stored.revision, signal);
  });
}

function hasConcurrentChange(node: NodeResource, { kind, before, after }: TunnelAddressResult): boolean {
  const current = tunnelAddressOf(kind, node);
  return current !== before && current !== after;
}
