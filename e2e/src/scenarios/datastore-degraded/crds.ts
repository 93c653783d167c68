import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { sleep, systemClock } from "@bulrush/base";
import { isObject } from "@bulrush/model";
import { type KubeAdmin, type KubeObject, KubeResponseError } from "../../harness/kube/kube-admin.ts";
import { CRDS } from "../../harness/paths.ts";

const PATH = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const CLOCK = systemClock({ keepAlive: true });
const NEVER = new AbortController().signal;

/** A CRD schema that accepts any object. */
const PERMISSIVE_SCHEMA = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };

/** Returns Bulrush's CRDs for an API group, by kind, with validation removed so that invalid objects can be stored. */
export async function loadPermissiveCrds(admin: KubeAdmin, group: string): Promise<ReadonlyMap<string, KubeObject>> {
  const directory = join(CRDS, group);
  const byKind = new Map<string, KubeObject>();
  for (const file of readdirSync(directory)) {
    // A dry-run create makes the API server parse the YAML and return it as JSON.
    const text = readFileSync(join(directory, file), "utf8");
    const response = await admin.request("POST", `${PATH}?dryRun=All`, text, "application/yaml");
    if (response.status !== 201) throw new KubeResponseError(`POST ${PATH}`, response);
    const { apiVersion, kind, metadata, spec } = response.body as KubeObject;
    const { names, versions, ...rest } = spec as {
      readonly names: { readonly kind: string };
      readonly versions: readonly object[];
    };
    // A selectable field must be declared in the schema.
    const permissive = versions.map((version) => ({ ...version, schema: PERMISSIVE_SCHEMA, selectableFields: [] }));
    byKind.set(names.kind, {
      apiVersion,
      kind,
      metadata: { ...(metadata.name !== undefined && { name: metadata.name }), annotations: metadata["annotations"] },
      spec: { ...rest, names, versions: permissive },
    });
  }
  return byKind;
}

/**
 * Returns whether an error is transient because a CRD was just installed or the API server just started. The server
 * returns 403 until its admission plugins are ready.
 */
function isTransient(error: unknown): boolean {
  if (!(error instanceof KubeResponseError)) return error instanceof Error && /does not serve/.test(error.message);
  return [403, 404, 429, 500, 503].includes(error.status);
}

/** Runs an API request, retrying for about 30 seconds while the API server does not serve the kind yet. */
export async function retryUntilServed<T>(work: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (attempt > 300 || !isTransient(error)) throw error;
      await sleep(CLOCK, 100, NEVER);
    }
  }
}

/** Creates or fully replaces an object, then patches its status if it has one. */
export async function put(admin: KubeAdmin, object: KubeObject): Promise<void> {
  const { status, ...rest } = object;
  try {
    await admin.create(rest as KubeObject);
  } catch (error) {
    if (!(error instanceof KubeResponseError && error.status === 409)) throw error;
    const stored = await admin.get(object);
    // A pod's spec is immutable, so keep the stored spec.
    const spec = object.kind === "Pod" ? { spec: stored["spec"] } : {};
    const { resourceVersion } = stored.metadata;
    await admin.replace({ ...(rest as KubeObject), ...spec, metadata: { ...object.metadata, resourceVersion } });
  }
  if (isObject(status)) await admin.patch(object, { status }, "status");
}
