import { formatList } from "@bulrush/base";
import { adoptNets, type Managed, ownsAtomicNets } from "@bulrush/datastore";
import { objectName } from "@bulrush/model";
import { type CustomObjectsApi, PatchStrategy, setHeaderOptions } from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { reportWarnings } from "../cli/report.ts";
import { request } from "../cluster/connection.ts";
import { inputError } from "../errors.ts";
import { waitFor } from "./kubernetes.ts";

const GROUP = { group: "projectcalico.org", version: "v3" } as const;
/** A network set can have over a megabyte. */
const PAGE_SIZE = 20;
/** Time for the API servers to use the new schema. Under the old one, they undo the change. */
const TIMEOUT_MS = 60_000;
/** The largest request that etcd accepts by default. */
const MAX_OBJECT_BYTES = 1.5 * 1024 * 1024;

/**
 * Checks that the sets which are written with server-side apply still fit in etcd once each address has an owner.
 * Call it before the CRD changes, because no apply could shrink such a set afterward.
 *
 * @throws CtlError if a set would not fit, or if a request fails.
 */
export async function checkNetworkSets(api: CustomObjectsApi, plural: string): Promise<void> {
  const tooLarge: string[] = [];
  for await (const set of listAll(api, plural)) {
    const isApplied = set.metadata.managedFields?.some((owner) => owner.operation === "Apply" && ownsAtomicNets(owner));
    if (isApplied && !fitsWithOwners(set)) tooLarge.push(nameOf(set));
  }
  if (tooLarge.length === 0) return;
  throw inputError(
    `Too large for server-side apply after this upgrade: ${formatList(tooLarge)}. ` +
      "Split each into sets of at most 30,000 IPv4 or 15,000 IPv6 entries, and upgrade again",
  );
}

function fitsWithOwners(set: Managed): boolean {
  const migrated = { ...set, metadata: { ...set.metadata, managedFields: adoptNets(set) } };
  return JSON.stringify(migrated).length <= MAX_OBJECT_BYTES;
}

function nameOf({ kind, metadata }: Managed): string {
  return objectName({ kind, namespace: metadata.namespace, name: metadata.name });
}

/**
 * Gives the entries of each network set's `nets` to the tool that wrote them under a CRD of 0.2.0, where the list was
 * atomic. Otherwise its next server-side apply would keep an address that the manifest has dropped. It changes only
 * `metadata.managedFields`, and warns about the sets that it could not change.
 */
export async function migrateNetworkSets(
  api: CustomObjectsApi,
  plurals: readonly string[],
  io: CommandIo,
): Promise<void> {
  const remaining = await waitFor(io, TIMEOUT_MS, async () => {
    const pending: string[] = [];
    for (const plural of plurals)
      for await (const set of listAll(api, plural)) if (!(await migrate(api, plural, set))) pending.push(nameOf(set));
    return { summary: `${pending.length} network sets have addresses without an owner`, pending };
  });
  const remedy = "Before you remove an address from its manifest, apply that manifest unchanged";
  await reportWarnings(
    remaining.map((name) => `Cannot record who owns the addresses of ${name}. ${remedy}`),
    io,
  );
}

async function* listAll(api: CustomObjectsApi, plural: string): AsyncGenerator<Managed> {
  let token = "";
  do {
    const listing = api.listClusterCustomObject({ ...GROUP, plural, limit: PAGE_SIZE, _continue: token });
    const page = (await request(`list ${plural}`, listing)) as { items: Managed[]; metadata: { continue?: string } };
    yield* page.items;
    token = page.metadata.continue ?? "";
  } while (token !== "");
}

/** Returns whether the set needs no further change. */
async function migrate(api: CustomObjectsApi, plural: string, set: Managed): Promise<boolean> {
  const managedFields = adoptNets(set);
  // A set that does not fit is written with other requests than server-side apply, which need no owners.
  if (managedFields === undefined || !fitsWithOwners(set)) return true;
  const { name, namespace, resourceVersion } = set.metadata;
  const patch = { ...GROUP, plural, name, body: { metadata: { resourceVersion, managedFields } } };
  const headers = setHeaderOptions("Content-Type", PatchStrategy.MergePatch);
  const patching = namespace
    ? api.patchNamespacedCustomObject({ ...patch, namespace }, headers)
    : api.patchClusterCustomObject(patch, headers);
  // One set that an admission policy protects must not hold up the others.
  const written = (await patching.catch(() => set)) as Managed;
  return adoptNets(written) === undefined;
}
