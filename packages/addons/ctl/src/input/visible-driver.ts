/** The syncer retries a refused list forever, as a server must. This module makes it read what a user may, or fail at once. */
import { builtInResources, toItem } from "@bulrush/convert";
import { datastoreCodeOf, type DatastoreDriver, DatastoreError, type ListPage } from "@bulrush/datastore";
import { CALICO_V3, type DatastoreKind, type KindInfo, KINDS, type Resource } from "@bulrush/model";
import { isForbidden } from "../cluster/access.ts";

/** The syncer requires a revision, but nothing watches from this one. */
const REVISION = "1";

/** Returns the objects of a kind that the user may read. */
export type ListVisible = (type: KindInfo) => Promise<readonly Resource[]>;

/** Returns whether Kubernetes has a kind only as another view of Namespaces, Pods or Nodes. */
export function isDerived({ apiVersion, kind }: KindInfo): boolean {
  return apiVersion === CALICO_V3 && ["Profile", "WorkloadEndpoint", "Node"].includes(kind);
}

/**
 * Wraps a driver for one snapshot.
 *
 * @param listVisible Replaces a list that fails with 403. Without it, the command needs the whole cluster.
 * @param onRefused Receives an error that no retry will cure.
 */
export function visibleDriver(
  driver: DatastoreDriver,
  listVisible: ListVisible | undefined,
  onRefused: (error: unknown) => void,
): DatastoreDriver {
  /** The kinds that the user may not list or watch in all namespaces. */
  const refused = new Set<DatastoreKind>();
  return {
    type: driver.type,
    usePodCIDR: driver.usePodCIDR ?? false,
    async *list(request) {
      try {
        yield* driver.list(request);
      } catch (error) {
        // The syncer reports this kind and continues without it, if it may watch the others.
        const isDispensable = request.kind === "KubeControllersConfiguration" && refused.size === 0;
        if (datastoreCodeOf(error) !== "DATASTORE_UNAUTHORIZED" || isDispensable) throw error;
        refused.add(request.kind);
        const page = listVisible && isForbidden(error) ? visiblePage(request.kind, listVisible) : Promise.reject(error);
        page.catch(onRefused);
        yield await page;
      }
    },
    async watch(request) {
      if (refused.has(request.kind))
        throw new DatastoreError(`Cannot watch ${request.kind}`, { code: "DATASTORE_NOT_SUPPORTED" });
      return driver.watch(request).catch((error: unknown) => {
        if (isForbidden(error)) refused.add(request.kind);
        throw error;
      });
    },
    probe: (kind, signal) => driver.probe(kind, signal),
    problems: () => driver.problems(),
    close: () => driver.close(),
  };
}

async function visiblePage(kind: DatastoreKind, listVisible: ListVisible): Promise<ListPage> {
  const types = KINDS.filter((type) => type.listedAs === kind && !isDerived(type));
  const stored = (await Promise.all(types.map(listVisible))).flat();
  // Every cluster has the built-in tiers, and a policy is evaluated last without its tier.
  const items = [...stored, ...builtInResources(stored)].flatMap((resource) => {
    const item = toItem(resource);
    return item?.kind === kind ? { ...item, revision: REVISION } : [];
  });
  return { items, revision: REVISION };
}
