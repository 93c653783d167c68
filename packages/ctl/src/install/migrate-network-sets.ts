import { adoptNets, type Managed } from "@bulrush/datastore";
import { type CustomObjectsApi, PatchStrategy, setHeaderOptions } from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { reportWarnings } from "../cli/report.ts";
import { request } from "../cluster/connection.ts";
import { waitFor } from "./kubernetes.ts";

const GROUP = { group: "projectcalico.org", version: "v3" } as const;
/** A network set can have over a megabyte. */
const PAGE_SIZE = 20;
/** Time for the API servers to use the new schema. Under the old one, they undo the change. */
const TIMEOUT_MS = 60_000;

/**
 * Gives the entries of each network set's `nets` to the tool that applied them under a CRD of 0.2.0, where the list was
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
      for await (const set of listAll(api, plural))
        if (!(await migrate(api, plural, set))) pending.push(`${plural}/${set.metadata.name}`);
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
  if (managedFields === undefined) return true;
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
