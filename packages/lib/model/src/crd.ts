/** CustomResourceDefinitions derived from the kind registry. A separate entry point, so that agents do not load it. */
import { type JsonSchema, toJsonSchema } from "@valibot/to-json-schema";
import type * as v from "valibot";
import { type Check, object, type Schema, string } from "./schema/builders.ts";
import type { JsonObject } from "./v3/json-object.ts";
import { CALICO_CRD_V1, CALICO_V3, type KindInfo, KINDS } from "./v3/kind.ts";

const CEL_RULES = "x-kubernetes-validations";
/**
 * Set on every object. The API server prunes before admission, so a misspelled or misindented condition would vanish
 * unseen, and the policy would match more traffic.
 */
const PRESERVE = "x-kubernetes-preserve-unknown-fields";

/** Converts a schema to a Kubernetes structural schema. Checks without an OpenAPI or CEL form are left out. */
export function toOpenApi(schema: Schema): JsonObject {
  const converted = toJsonSchema(schema, {
    target: "openapi-3.0",
    errorMode: "ignore",
    overrideSchema({ valibotSchema, jsonSchema }) {
      const result: JsonObject = { ...jsonSchema };
      // The API server drops a null field unless it is nullable.
      if (
        valibotSchema.type === "nullish" &&
        (valibotSchema as v.NullishSchema<Schema, undefined>).wrapped.type !== "nullable"
      )
        delete result["nullable"];
      if (valibotSchema.type === "object") {
        result[PRESERVE] = true;
        if (jsonSchema.required?.length === 0) delete result["required"];
        // Omit an empty `properties` map, as the API server does. Otherwise the stored CRD would always differ from the
        // applied CRD.
        if (Object.keys(jsonSchema.properties ?? {}).length === 0) delete result["properties"];
      }
      return result;
    },
    overrideAction({ valibotAction, jsonSchema }) {
      const { openApi, cel } = valibotAction as Check<never>;
      const rules = (jsonSchema as { [CEL_RULES]?: unknown[] })[CEL_RULES] ?? [];
      return { ...jsonSchema, ...openApi, ...(cel && { [CEL_RULES]: [...rules, cel] }) } as JsonSchema;
    },
  });
  return converted as JsonObject;
}

/** The structure of a value: `properties` for an object with fixed field names, `items` for a list, or neither. */
export interface FieldTree {
  readonly properties?: Readonly<Record<string, FieldTree>>;
  readonly items?: FieldTree;
}

/**
 * Returns the fields that the admission policies accept in a kind that has a CRD. They do not look inside `metadata`,
 * which the API server prunes, or `status`, which belongs to controllers.
 */
export function admittedFields({ spec = object({}) }: KindInfo): FieldTree {
  return { properties: { apiVersion: {}, kind: {}, metadata: {}, spec: toOpenApi(spec), status: {} } };
}

/** The CRD of one kind in one API group. */
interface Definition {
  readonly apiVersion: string;
  readonly plural: string;
  readonly manifest: ReturnType<typeof manifestOf>;
}

/** Returns every CRD that Bulrush ships. Calico's kinds have one in each of the two API groups. */
export function customResourceDefinitions(): Definition[] {
  return KINDS.flatMap((info) => {
    const { crd, plural } = info;
    if (crd === undefined) return [];
    return (info.apiVersion === CALICO_V3 ? [CALICO_CRD_V1, CALICO_V3] : [info.apiVersion])
      .filter((apiVersion) => crd.only === undefined || crd.only === apiVersion)
      .map((apiVersion) => ({ apiVersion, plural, manifest: manifestOf(apiVersion, info, crd) }));
  });
}

/** Returns a CRD without the CEL rules that call IP or CIDR functions, which Kubernetes rejects before 1.31. */
export function withoutAddressRules(manifest: object): unknown {
  return JSON.parse(JSON.stringify(manifest), (key, value: { rule: string }[]) =>
    key === CEL_RULES ? value.filter(({ rule }) => !/\b(?:isIP|ip|isCIDR|cidr)\(/.test(rule)) : value,
  );
}

// oxlint-disable-next-line bulrush/declared-return-type -- The manifest's type is derived from this literal.
function manifestOf(apiVersion: string, info: KindInfo, crd: NonNullable<KindInfo["crd"]>) {
  const { kind, plural, status, name, checks = [] } = info;
  const [group = ""] = apiVersion.split("/");
  const spec = (apiVersion === CALICO_CRD_V1 ? crd.legacySpec : undefined) ?? info.spec ?? object({});
  const rules = checks.flatMap(({ cel }) => cel ?? []);
  const selectableFields = crd.selectableFields?.map((field) => ({ jsonPath: `.spec.${field}` }));
  const openAPIV3Schema = {
    description: crd.description,
    type: "object",
    [PRESERVE]: true,
    ...("presence" in spec && { required: ["spec"] }),
    properties: {
      apiVersion: { type: "string" },
      kind: { type: "string" },
      metadata: { type: "object", ...(name && { properties: { name: toOpenApi(string(name)) } }) },
      spec: toOpenApi(spec),
      ...(status && { status: toOpenApi(status) }),
    },
    ...(rules.length > 0 && { [CEL_RULES]: rules }),
  };
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: {
      name: `${plural}.${group}`,
      // The API server requires the api-approved annotation on CRDs in *.k8s.io groups.
      ...(group.endsWith(".k8s.io") && {
        annotations: { "api-approved.kubernetes.io": "unapproved, for clusters without the upstream definition" },
      }),
    },
    spec: {
      group,
      names: {
        kind,
        listKind: `${kind}List`,
        plural,
        singular: kind.toLowerCase(),
        shortNames: crd.shortNames,
        categories: ["bulrush"],
      },
      scope: info.namespaced ? "Namespaced" : "Cluster",
      preserveUnknownFields: false,
      versions: (info.apiVersions?.toReversed() ?? [apiVersion]).map((served) => ({
        name: served.slice(group.length + 1),
        served: true,
        storage: served === apiVersion,
        schema: { openAPIV3Schema },
        ...(status && { subresources: { status: {} } }),
        ...(selectableFields && { selectableFields }),
        additionalPrinterColumns: [
          ...(crd.columns ?? []),
          { name: "Age", type: "date", jsonPath: ".metadata.creationTimestamp" },
        ],
      })),
    },
  };
}
