import type { CalicoGroupVersion } from "@bulrush/datastore";
import { CALICO_CRD_V1, CALICO_V3 } from "@bulrush/model";
import { customResourceDefinitions, withoutAddressRules } from "@bulrush/model/crd";
import {
  ApisApi,
  CustomObjectsApi,
  PatchStrategy,
  setHeaderOptions,
  type V1CustomResourceDefinition,
  VersionApi,
} from "@kubernetes/client-node";
import type { CommandIo } from "../cli/io.ts";
import { reportWarnings } from "../cli/report.ts";
import { inputError } from "../errors.ts";
import { kubernetesSettings, request } from "../cluster/connection.ts";
import { connect, FIELD_MANAGER, requestIfFound, waitFor } from "./kubernetes.ts";

// Write CRDs through the Kubernetes client's untyped API. Its typed API drops `enum`, `default` and `x-kubernetes-*`
// from plain JSON.
const CRDS = { group: "apiextensions.k8s.io", version: "v1", plural: "customresourcedefinitions" } as const;
const DISCOVERY_TIMEOUT_MS = 120_000;

/**
 * Creates the missing CRDs, upgrades those that only Bulrush has written, and waits until the API server serves them.
 * Calico's kinds go into the API group that the cluster already has, or `projectcalico.org/v3` on a new cluster.
 *
 * @throws CtlError if a request fails or, before any write, if the policies are in a group that Typha would not read.
 */
export async function installCrds(io: CommandIo): Promise<void> {
  const settings = kubernetesSettings(io);
  const kube = await connect(settings);
  const api = kube.makeApiClient(CustomObjectsApi);
  const { groups } = await request("list API groups", kube.makeApiClient(ApisApi).getAPIVersions());
  // Like Typha, prefer crd.projectcalico.org: Calico's API server exposes the same data as projectcalico.org/v3.
  const hasOlderGroup = groups.some(({ name }) => name === parseApiVersion(CALICO_CRD_V1).group);
  const used = settings.apiGroup ?? (hasOlderGroup ? CALICO_CRD_V1 : CALICO_V3);
  const unused = used === CALICO_V3 ? CALICO_CRD_V1 : CALICO_V3;
  if ((await storesPolicies(api, unused)) && (settings.apiGroup === undefined || !(await storesPolicies(api, used)))) {
    throw inputError(
      `Calico policies are stored in ${unused}, but Bulrush would read ${used} and not enforce them. ` +
        "Set the chart value crds.apiGroup (CALICO_API_GROUP) to the group that holds the policies to enforce.",
    );
  }

  const { minor } = await request("get the Kubernetes version", kube.makeApiClient(VersionApi).getCode());
  const applied: { readonly apiVersion: string; readonly plural: string }[] = [];
  for (const definition of customResourceDefinitions().filter(({ apiVersion }) => apiVersion !== unused)) {
    const { group } = parseApiVersion(definition.apiVersion);
    const name = `${definition.plural}.${group}`;
    const existing = await readCrd(api, name);
    if (existing !== undefined && !isManagedByBulrush(existing)) {
      await io.out.write(`CRD ${name} kept (not managed by Bulrush)\n`);
      const versions = definition.manifest.spec.versions.map((version) => version.name);
      if (!existing.spec.versions.some((version) => version.served && versions.includes(version.name)))
        await reportWarnings(
          [`CRD ${name} does not serve ${versions.join(" or ")}, so Bulrush ignores its objects`],
          io,
        );
      continue;
    }
    const body = Number.parseInt(minor, 10) < 31 ? withoutAddressRules(definition.manifest) : definition.manifest;
    const patch = { ...CRDS, name, body, fieldManager: FIELD_MANAGER };
    const serverSideApply = setHeaderOptions("Content-Type", PatchStrategy.ServerSideApply);
    await request(`apply CRD ${name}`, api.patchClusterCustomObject(patch, serverSideApply));
    await io.out.write(`CRD ${name} ${existing === undefined ? "created" : "configured"}\n`);
    applied.push(definition);
  }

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
  return writers.length > 0 && writers.every(({ manager }) => manager === FIELD_MANAGER);
}

/**
 * Returns whether an API group's CRDs contain policies. False for Calico's aggregated API server, which has no CRDs.
 */
async function storesPolicies(api: CustomObjectsApi, apiVersion: CalicoGroupVersion): Promise<boolean> {
  const { group, version } = parseApiVersion(apiVersion);
  for (const plural of ["globalnetworkpolicies", "networkpolicies"]) {
    if ((await readCrd(api, `${plural}.${group}`)) === undefined) continue;
    const list = api.listClusterCustomObject({ group, version, plural, limit: 1 });
    if ((await request<{ items: unknown[] }>(`list ${plural}.${group}`, list)).items.length > 0) return true;
  }
  return false;
}

function readCrd(api: CustomObjectsApi, name: string): Promise<V1CustomResourceDefinition | undefined> {
  return requestIfFound<V1CustomResourceDefinition>(`get CRD ${name}`, api.getClusterCustomObject({ ...CRDS, name }));
}

function parseApiVersion(apiVersion: string): { group: string; version: string } {
  const [group = "", version = ""] = apiVersion.split("/");
  return { group, version };
}
