import type { CalicoGroupVersion, KubernetesDatastoreConfig } from "@bulrush/datastore";
import { detectApiGroup, otherGroup, SET_GROUP_REMEDY, storesPolicies } from "@bulrush/datastore/api-group";
import { CALICO_V3 } from "@bulrush/model";
import { customResourceDefinitions, withoutAddressRules } from "@bulrush/model/crd";
import {
  CustomObjectsApi,
  PatchStrategy,
  setHeaderOptions,
  type V1CustomResourceDefinition,
  VersionApi,
} from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { reportWarnings } from "../cli/report.ts";
import { inputError } from "../errors.ts";
import { kubernetesSettings, openKube, request } from "../cluster/connection.ts";
import { connect, HOOK_FIELD_MANAGER, requestIfFound, waitFor } from "./kubernetes.ts";
import { checkNetworkSets, migrateNetworkSets } from "./migrate-network-sets.ts";

// Write CRDs through the Kubernetes client's untyped API. Its typed API drops `enum`, `default` and `x-kubernetes-*`
// from plain JSON.
const CRDS = { group: "apiextensions.k8s.io", version: "v1", plural: "customresourcedefinitions" } as const;
/** Time for the applied kinds to be served, and for the check for stored policies. After it, the command fails. */
const DISCOVERY_TIMEOUT_MS = 120_000;

interface AppliedKind {
  readonly apiVersion: string;
  readonly plural: string;
}

/**
 * Creates the missing CRDs, upgrades those that only Bulrush has written, and waits until the API server serves them.
 * Calico's kinds go into the API group that the cluster already uses, or `projectcalico.org/v3` on a new cluster.
 *
 * @throws CtlError if a request fails or, before any write, if the policies are in a group that Typha would not read.
 */
export async function installCrds(io: CommandIo): Promise<void> {
  const settings = kubernetesSettings(io);
  const kube = await connect(settings);
  const api = kube.makeApiClient(CustomObjectsApi);
  const unused = otherGroup(await groupToInstall(settings, api));

  const { minor } = await request("get the Kubernetes version", kube.makeApiClient(VersionApi).getCode());
  const lacksAddressRules = Number.parseInt(minor, 10) < 31;
  const applied: AppliedKind[] = [];
  const upgradedSets: string[] = [];
  for (const definition of customResourceDefinitions().filter(({ apiVersion }) => apiVersion !== unused)) {
    const { group } = parseApiVersion(definition.apiVersion);
    const name = `${definition.plural}.${group}`;
    const existing = await readCrd(api, name);
    if (existing !== undefined && !isManagedByBulrush(existing)) {
      await io.out.write(`CRD ${name} kept (not managed by Bulrush)\n`);
      const versions = definition.manifest.spec.versions.map((version) => version.name);
      const isServed = existing.spec.versions.some((version) => version.served && versions.includes(version.name));
      if (!isServed)
        await reportWarnings(
          [`CRD ${name} does not serve ${versions.join(" or ")}, so Bulrush ignores its objects`],
          io,
        );
      continue;
    }
    if (existing !== undefined && definition.apiVersion === CALICO_V3 && definition.plural.endsWith("networksets")) {
      await checkNetworkSets(api, definition.plural);
      upgradedSets.push(definition.plural);
    }
    const body = lacksAddressRules ? withoutAddressRules(definition.manifest) : definition.manifest;
    const patch = { ...CRDS, name, body, fieldManager: HOOK_FIELD_MANAGER };
    const serverSideApply = setHeaderOptions("Content-Type", PatchStrategy.ServerSideApply);
    await request(`apply CRD ${name}`, api.patchClusterCustomObject(patch, serverSideApply));
    await io.out.write(`CRD ${name} ${existing === undefined ? "created" : "configured"}\n`);
    applied.push(definition);
  }

  await waitUntilServed(api, applied, io);
  if (upgradedSets.length > 0) await migrateNetworkSets(api, upgradedSets, io);
}

/** Polls API discovery until it lists every kind. Throws CTL_INPUT on timeout. */
async function waitUntilServed(api: CustomObjectsApi, applied: readonly AppliedKind[], io: CommandIo): Promise<void> {
  const missing = await waitFor(io, DISCOVERY_TIMEOUT_MS, async () => {
    const pending: string[] = [];
    for (const [apiVersion, kinds] of Map.groupBy(applied, (kind) => kind.apiVersion)) {
      const served = await requestIfFound(`discover ${apiVersion}`, api.getAPIResources(parseApiVersion(apiVersion)));
      const plurals = new Set(served?.resources.map(({ name }) => name));
      for (const { plural } of kinds) if (!plurals.has(plural)) pending.push(plural);
    }
    return { summary: `${applied.length - pending.length} of ${applied.length} applied CRDs are served`, pending };
  });
  if (missing.length > 0) throw inputError(`The API server does not serve these resources: ${missing.join(", ")}`);
}

/**
 * Returns whether only Bulrush manages a CRD's spec, according to `managedFields`. An ownership label would be
 * unreliable, because it would remain after Calico applied its own version of the CRD.
 */
function isManagedByBulrush({ metadata }: V1CustomResourceDefinition): boolean {
  const writers = metadata?.managedFields?.filter(({ fieldsV1 = {} }) => "f:spec" in fieldsV1) ?? [];
  return writers.length > 0 && writers.every(({ manager }) => manager === HOOK_FIELD_MANAGER);
}

/** Returns the group in use. Throws if a setting or an ambiguity would leave every stored policy unenforced. */
async function groupToInstall(settings: KubernetesDatastoreConfig, api: CustomObjectsApi): Promise<CalicoGroupVersion> {
  const transport = await openKube(settings);
  const signal = AbortSignal.timeout(DISCOVERY_TIMEOUT_MS);
  const hasPolicies = (group: CalicoGroupVersion): Promise<boolean> =>
    request(`list the policies in ${group}`, storesPolicies(transport, group, signal));
  const { group: used = CALICO_V3, both } = await detectApiGroup(transport, { configured: settings.apiGroup, signal });
  const unused = otherGroup(used);
  const isOnlyReadyGroup = both?.[used].state === "ready" && both[unused].state !== "ready";
  const isRecorded = settings.apiGroup === undefined && both?.[used].inUseSinceMs !== undefined;
  if (isOnlyReadyGroup || isRecorded || both?.[unused].state === "unreadable") return used;
  // Calico's API server has no CRDs, and stores nothing itself.
  const hasCrd = (await readCrd(api, `globalnetworkpolicies.${parseApiVersion(unused).group}`)) !== undefined;
  if (hasCrd && (await hasPolicies(unused)) && !(await hasPolicies(used)))
    throw inputError(
      `Calico policies are stored in ${unused}, but Bulrush would read ${used} and not enforce them. ${SET_GROUP_REMEDY}.`,
    );
  return used;
}

function readCrd(api: CustomObjectsApi, name: string): Promise<V1CustomResourceDefinition | undefined> {
  return requestIfFound<V1CustomResourceDefinition>(`get CRD ${name}`, api.getClusterCustomObject({ ...CRDS, name }));
}

function parseApiVersion(apiVersion: string): { group: string; version: string } {
  const [group = "", version = ""] = apiVersion.split("/");
  return { group, version };
}
