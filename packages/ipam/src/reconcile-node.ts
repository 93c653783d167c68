import { DatastoreError, type DatastoreWriter } from "@bulrush/datastore";
import { parseAddress } from "@bulrush/ip";
import { isObject, type NodeResource, sameValue } from "@bulrush/model";
import type { Owner } from "./block.ts";
import { parsePool, type AddressPool, eligiblePools } from "./eligible-pools.ts";
import { assignAddress, claimAddress, releaseAddress, releaseHandle, findAllocation, type Allocation } from "./ipam.ts";
import { calicoId, type IpamContext, listAll, retryOnConflict } from "./ipam-records.ts";
import { type IpamSettings, readIpamSettings } from "./ipam-settings.ts";
import { planTunnelAddress, type TunnelPlan } from "./plan-tunnel-address.ts";
import {
  TUNNEL_KINDS,
  tunnelAddressOf,
  tunnelAttributes,
  tunnelHandle,
  type TunnelKind,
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
  /** Returns the planned changes without writing them. Defaults to false. */
  readonly dryRun?: boolean;
}

/** The outcome of reconciling one tunnel device's address. */
export interface TunnelAddressResult {
  readonly kind: TunnelKind;
  readonly plan: TunnelPlan;
  /** The Node's previous tunnel address, or "" if it was unset. */
  readonly before: string;
  /** The Node's new tunnel address, or "" if unset. Undefined if a dry run would assign a new address. */
  readonly after: string | undefined;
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
  const { node: name, signal, now, dryRun = false } = options;
  const context: IpamContext = { writer, signal, now };
  const node = await readNode(context, name);
  const pools = (await listAll(context, "IPPool")).map(({ resource }) => resource);
  const settings = await readIpamSettings(context);
  const allPools = pools.flatMap((pool) => parsePool(pool) ?? []);
  const results: TunnelAddressResult[] = [];
  const assigned: string[] = [];
  try {
    for (const kind of TUNNEL_KINDS) {
      const eligible = options.releaseAll === true ? [] : eligiblePools(kind, node, pools);
      const device = await readDevice(context, kind, node, eligible, allPools);
      const planContext = { context, node: name, device, settings, assigned };
      const after = dryRun ? expectedAfter(device) : await executePlan(planContext);
      results.push({ kind, plan: device.plan, before: device.before, after });
    }
    if (!dryRun) await writeNode(context, name, results);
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
interface Device {
  readonly kind: TunnelKind;
  readonly eligible: readonly AddressPool[];
  readonly before: string;
  /** The IPAM allocation of the device's current address, or undefined if the address is unassigned. */
  readonly allocation: Allocation | undefined;
  readonly plan: TunnelPlan;
}

async function readDevice(
  context: IpamContext,
  kind: TunnelKind,
  node: NodeResource,
  eligible: readonly AddressPool[],
  allPools: readonly AddressPool[],
): Promise<Device> {
  const before = tunnelAddressOf(kind, node);
  const address = parseAddress(before);
  const allocation = address && (await findAllocation(context, allPools, address));
  const { name } = node.metadata;
  const plan = planTunnelAddress({
    kind,
    node: name,
    pools: eligible,
    address: before,
    assignment: allocation?.observed,
  });
  return { kind, eligible, before, allocation, plan };
}

function expectedAfter({ plan, before }: Device): string | undefined {
  switch (plan.action) {
    case "keep":
    case "reclaim":
      return before;
    case "clear":
      return "";
    case "assign":
      return undefined;
  }
}

interface PlanContext {
  readonly context: IpamContext;
  readonly node: string;
  readonly device: Device;
  readonly settings: IpamSettings;
  /** IPAM handles to which this reconciliation may have assigned an address. They must be released on an error. */
  readonly assigned: string[];
}

/**
 * Performs the planned IPAM action for a tunnel device. Returns the device's resulting address, or "" if the address is
 * cleared.
 */
async function executePlan({ context, node, device, settings, assigned }: PlanContext): Promise<string> {
  const { kind, eligible, before, allocation, plan } = device;
  if (plan.action === "keep") return before;
  const handle = tunnelHandle(kind, node);
  const owner: Owner = { handle, attributes: tunnelAttributes(kind, node) };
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
  return assignAddress(context, { node, pools: eligible, owner, settings });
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
      throw new DatastoreError(
        `Cannot update Node ${name}: another writer deleted it or changed its tunnel addresses`,
        {
          // Do not use DATASTORE_CONFLICT here. It would retry the write with tunnel addresses chosen for an outdated
          // version of the Node.
          code: "DATASTORE_FAILED",
          data: { node: name },
        },
      );
    }
    let desired = node;
    for (const { kind, after = "" } of results) {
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
