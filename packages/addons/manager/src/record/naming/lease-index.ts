/** Loads the leases that can name a batch of flows, and compares their times with a flow's. */
import { endsOf, type UploadedFlow } from "@bulrush/proto/flows";
import type { Database } from "../storage/database.ts";
import { isOneOf, loadRows } from "../storage/sql.ts";
import { type Lease, parseLease } from "./leases.ts";

/** The two ends of a connection see it at times that differ by up to this much. */
export const SLACK_MS = 500;

export type UploadedEnd = UploadedFlow["source"];
export type FlowTimes = Pick<UploadedFlow, "firstMs" | "lastMs">;

export interface LeaseIndex {
  /** All that `atAddress` and `ofPod` can return. */
  readonly all: readonly Lease[];
  /** Returns the leases of the end's address. */
  atAddress(end: UploadedEnd): readonly Lease[];
  /** Returns the leases of the pod name that the agent gave the end. */
  ofPod(end: UploadedEnd): readonly Lease[];
  /** Returns the `NAMESPACE/NAME` of the one Service that had this destination at these times. */
  serviceAt(destination: { address: string; port?: number }, protocol: string, times: FlowTimes): string | undefined;
}

/** Returns the address by which the datastore knows an end. */
export function addressOfEnd(end: UploadedEnd): string {
  return end.primary ?? end.address;
}

/** Returns the `NAMESPACE/NAME` of the pod that the agent has named, if any. */
export function podNameOf({ peer }: UploadedEnd): string | undefined {
  return peer?.kind === "workload" ? `${peer.namespace}/${peer.pod}` : undefined;
}

/** Returns the values of `service_addresses.address` that can name a flow's Service or its resolver. */
export function serviceAddressesOf({ service, resolver }: UploadedFlow): string[] {
  const addresses = service === undefined ? [] : [service.address, `:${service.port}`];
  return resolver === undefined ? addresses : [...addresses, resolver];
}

/** Returns whether the holder may have had the lease at some time of the flow. */
export function isPossible(lease: Lease, { firstMs, lastMs }: FlowTimes): boolean {
  return lease.from_ms <= lastMs + SLACK_MS && lease.until_ms >= firstMs - SLACK_MS;
}

/** Returns whether the holder is known to have had the lease at some time of the flow. */
export function isCertain(lease: Lease, { firstMs, lastMs }: FlowTimes): boolean {
  const overlaps = lease.certain_from_ms <= lastMs + SLACK_MS && lease.certain_until_ms >= firstMs - SLACK_MS;
  const hadOtherHolder = firstMs <= (lease.previous_holder_ms ?? -1) || lastMs >= (lease.next_holder_ms ?? Infinity);
  return overlaps && !hadOtherHolder;
}

/** Returns whether a lease belongs to the pod that the agent has named. Not every datastore has UIDs. */
export function isOfNamedPod(lease: Lease, end: UploadedEnd): boolean {
  const hasOtherUid = lease.uid_hash !== null && end.uidHash !== undefined && lease.uid_hash !== end.uidHash;
  return lease.name === podNameOf(end) && !hasOtherUid;
}

export async function loadLeaseIndex(db: Database, flows: readonly UploadedFlow[]): Promise<LeaseIndex> {
  const ends = flows.flatMap(endsOf);
  const podNames = ends.flatMap((end) => podNameOf(end) ?? []);
  const addressRows = await loadRows(db, "leases", "address", ends.map(addressOfEnd));
  const podRows = await db
    .selectFrom("leases")
    .selectAll()
    .where("kind", "=", "pod")
    .where("address", "is", null)
    .where(isOneOf(db, "name", podNames))
    .execute();
  const addressLeases = addressRows.map(parseLease);
  const podLeases = podRows.map(parseLease);
  const byAddress = Map.groupBy(addressLeases, ({ address }) => address);
  const byPodName = Map.groupBy(podLeases, ({ name }): string | undefined => name);
  return {
    all: [...addressLeases, ...podLeases],
    atAddress: (end) => byAddress.get(addressOfEnd(end)) ?? [],
    ofPod: (end) => byPodName.get(podNameOf(end)) ?? [],
    serviceAt: await loadServices(db, flows),
  };
}

async function loadServices(db: Database, flows: readonly UploadedFlow[]): Promise<LeaseIndex["serviceAt"]> {
  const addresses = await loadRows(db, "service_addresses", "address", flows.flatMap(serviceAddressesOf));
  const leaseIds = addresses.map(({ lease_id }) => lease_id);
  const rows = await loadRows(db, "leases", "id", leaseIds);
  const leases = new Map(rows.map((row) => [row.id, parseLease(row)]));
  const byAddress = Map.groupBy(addresses, ({ address }) => address);
  return ({ address, port }, protocol, times) => {
    const servicesAt = (at: string, field: "ports" | "nodePorts"): { name: string; precedence: number }[] =>
      (byAddress.get(at) ?? []).flatMap(({ lease_id, precedence }) => {
        const lease = leases.get(lease_id);
        const matches = lease && isPossible(lease, times) && lease.details[field]?.includes(`${protocol} ${port}`);
        return matches ? [{ name: lease.name, precedence }] : [];
      });
    const services = [...servicesAt(address, "ports"), ...servicesAt(`:${port}`, "nodePorts")];
    const [first] = services.sort((a, b) => a.precedence - b.precedence);
    const isAmbiguous = services.some(
      ({ name, precedence }) => precedence === first?.precedence && name !== first.name,
    );
    return isAmbiguous ? undefined : first?.name;
  };
}
