/** Reads which Services the API server calls: admission webhooks, conversion webhooks and aggregated APIs. */
import type { JsonObject } from "@bulrush/model";
import { listInField } from "../lint/policy-view.ts";
import { objectAt, stringAt } from "./object-at.ts";

/** A port of a Service that the API server calls. */
export interface Registration {
  /** The object that states it, as `Kind name`. */
  readonly object: string;
  readonly namespace: string;
  readonly service: string;
  /** The Service's port, not its target. */
  readonly port: number;
}

export interface RegistrationKind {
  readonly apiVersion: string;
  readonly kind: string;
  /** Returns the parts of an object that have a `service` or a `url`. */
  readonly clientConfigs: (object: JsonObject) => JsonObject[];
}

const DEFAULT_PORT = 443;
const SERVICE_URL = /^https:\/\/([^./]+)\.([^./]+)\.svc(?:\.cluster\.local)?(?::(\d+))?(?:\/|$)/;

function webhookConfigs(object: JsonObject): JsonObject[] {
  return listInField(object, "webhooks").map((webhook) => objectAt(webhook, "clientConfig"));
}

export const REGISTRATION_KINDS: readonly RegistrationKind[] = [
  {
    apiVersion: "admissionregistration.k8s.io/v1",
    kind: "ValidatingWebhookConfiguration",
    clientConfigs: webhookConfigs,
  },
  {
    apiVersion: "admissionregistration.k8s.io/v1",
    kind: "MutatingWebhookConfiguration",
    clientConfigs: webhookConfigs,
  },
  {
    apiVersion: "apiregistration.k8s.io/v1",
    kind: "APIService",
    clientConfigs: (object) => [objectAt(object, "spec")],
  },
  {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    clientConfigs: (object) => [objectAt(object, "spec", "conversion", "webhook", "clientConfig")],
  },
];

/** Returns the registrations in an object of any kind. Malformed ones are left out. */
export function readRegistrations(value: JsonObject): Registration[] {
  const type = REGISTRATION_KINDS.find(({ kind }) => kind === value["kind"]);
  if (type === undefined) return [];
  const object = `${type.kind} ${stringAt(value, "metadata", "name")}`;
  return type.clientConfigs(value).flatMap((config) => {
    const url = SERVICE_URL.exec(stringAt(config, "url") ?? "");
    const service = stringAt(config, "service", "name") ?? url?.[1];
    const namespace = stringAt(config, "service", "namespace") ?? url?.[2];
    const port = Number(objectAt(config, "service")["port"] ?? url?.[3] ?? DEFAULT_PORT);
    return service === undefined || namespace === undefined ? [] : { object, namespace, service, port };
  });
}
