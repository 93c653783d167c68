/** The part of KubeControllersConfiguration that gives every Node host endpoints. See docs/how-to/protect-nodes.md. */
import type { FieldPath } from "../issue.ts";
import { expect, type Infer, list, object, record, string } from "../schema/builders.ts";
import { enabledOrDisabled, maxLength, net, selector } from "../schema/formats.ts";
import { validate } from "../schema/validate.ts";
import { fieldsOf } from "./json-object.ts";
import type { Resource } from "./resource.ts";

/**
 * Says whether Bulrush honors `autoCreate`: `Enabled` or `Disabled`. Initialization records it on the ClusterInformation.
 * An administrator's value on the KubeControllersConfiguration takes precedence.
 */
export const AUTO_HOST_ENDPOINTS_ANNOTATION = "bulrush.io/auto-host-endpoints";

/** The label that marks a host endpoint as automatic, whether Calico's controller or Bulrush made it. */
export const CREATED_BY_LABEL = { name: "projectcalico.org/created-by", value: "calico-kube-controllers" } as const;

/** Go syntax that JavaScript would accept with another meaning: named classes, `\A`, `\z` and quoting. */
const GO_ONLY_SYNTAX = /\[:\^?[a-z]+:\]|\\[AzQpP]/;

/** Compiles an `interfacePattern`, which Calico reads with Go's syntax. Returns undefined if it is not supported. */
export function parseInterfacePattern(text: string): RegExp | undefined {
  if (GO_ONLY_SYNTAX.test(text)) return undefined;
  try {
    return text.startsWith("(?i)") ? new RegExp(text.slice("(?i)".length), "i") : new RegExp(text);
  } catch {
    return undefined;
  }
}

const template = object({
  generateName: string(maxLength(253)),
  interfaceCIDRs: list(string(net)),
  interfacePattern: string(
    expect(
      "a regular expression without named classes, \\A, \\z or \\Q",
      (text) => parseInterfacePattern(text) !== undefined,
    ),
  ),
  labels: record(string()),
  annotations: record(string()),
  nodeSelector: selector,
});
export type HostEndpointTemplate = Infer<typeof template>;

export const autoHostEndpointsSpec = object({
  autoCreate: enabledOrDisabled,
  createDefaultHostEndpoint: string(),
  templates: list(template),
});

/** The host endpoint settings of a KubeControllersConfiguration that has `autoCreate: Enabled`. */
export interface HostEndpointSettings {
  /** Whether each node gets an endpoint for all its interfaces. */
  readonly hasDefault: boolean;
  /** The valid templates. */
  readonly templates: readonly HostEndpointTemplate[];
  /** The administrator's choice in {@link AUTO_HOST_ENDPOINTS_ANNOTATION}, if any. */
  readonly isHonored: boolean | undefined;
  /** The switches that are neither `Enabled` nor `Disabled`. They count as unset. */
  readonly invalidSwitches: readonly FieldPath[];
}

/** Returns whether a resource is the one KubeControllersConfiguration that is read. */
export function isControllersConfiguration({ kind, metadata }: Resource): boolean {
  return kind === "KubeControllersConfiguration" && metadata.name === "default";
}

/** Returns undefined for an unknown value, so that a typo does not remove the nodes' protection. */
function parseSwitch(value: unknown): boolean | undefined {
  if (value === "Enabled") return true;
  return value === "Disabled" ? false : undefined;
}

/** Reads {@link AUTO_HOST_ENDPOINTS_ANNOTATION}. Returns undefined if it is absent or has an unknown value. */
export function autoCreateChoiceOf(resource: Resource | undefined): boolean | undefined {
  return parseSwitch(resource?.metadata.annotations?.[AUTO_HOST_ENDPOINTS_ANNOTATION]);
}

/** Returns undefined unless the resource enables `autoCreate`. The resource may be invalid. */
export function hostEndpointSettingsOf(resource: Resource | undefined): HostEndpointSettings | undefined {
  if (resource === undefined || !isControllersConfiguration(resource)) return undefined;
  const controllers = fieldsOf(fieldsOf(resource.spec)["controllers"]);
  const { autoCreate, createDefaultHostEndpoint, templates } = fieldsOf(fieldsOf(controllers["node"])["hostEndpoint"]);
  if (autoCreate !== "Enabled") return undefined;
  const written: readonly unknown[] = Array.isArray(templates) ? templates : [];
  const choice = resource.metadata.annotations?.[AUTO_HOST_ENDPOINTS_ANNOTATION];
  const switches: readonly [FieldPath, unknown][] = [
    [["metadata", "annotations", AUTO_HOST_ENDPOINTS_ANNOTATION], choice],
    [["spec", "controllers", "node", "hostEndpoint", "createDefaultHostEndpoint"], createDefaultHostEndpoint],
  ];
  const invalid = switches.filter(([, value]) => (value ?? "") !== "" && parseSwitch(value) === undefined);
  return {
    hasDefault: parseSwitch(createDefaultHostEndpoint) ?? true,
    templates: written.filter((each): each is HostEndpointTemplate => validate(template, each).length === 0),
    isHonored: parseSwitch(choice),
    invalidSwitches: invalid.map(([path]) => path),
  };
}
