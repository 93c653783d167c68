import {
  CALICO_V3,
  NAME_LABEL,
  NAMESPACE_LABEL_PREFIX,
  NAMESPACE_PROFILE_PREFIX,
  type ProfileResource,
  type Resource,
  SERVICE_ACCOUNT_LABEL_PREFIX,
  SERVICE_ACCOUNT_PROFILE_PREFIX,
} from "@bulrush/model";
import type { ItemKey } from "../item/item.ts";
import { derivedMetadata } from "../item/resource.ts";

/** Parses a `kns.<namespace>` or `ksa.<namespace>.<account>` profile name. Returns undefined for any other name. */
export function parseProfileName(
  name: string,
): { readonly namespace: string; readonly serviceAccount?: string } | undefined {
  if (name.startsWith(NAMESPACE_PROFILE_PREFIX)) return { namespace: name.slice(NAMESPACE_PROFILE_PREFIX.length) };
  if (!name.startsWith(SERVICE_ACCOUNT_PROFILE_PREFIX)) return undefined;
  // Split at the first dot: service account names may contain dots, but namespace names may not.
  const [, namespace = "", serviceAccount = ""] =
    /^([^.]+)\.(.+)$/.exec(name.slice(SERVICE_ACCOUNT_PROFILE_PREFIX.length)) ?? [];
  return namespace === "" ? undefined : { namespace, serviceAccount };
}

/** Returns the namespace whose users can write an item, or "" if there is none. */
export function namespaceOf({ kind, namespace, name }: ItemKey): string {
  const profile = kind === "Profile" ? parseProfileName(name) : undefined;
  return profile?.serviceAccount === undefined ? namespace : profile.namespace;
}

/** Returns the profile name for a Namespace or ServiceAccount. */
export function profileName({ kind, metadata: { namespace = "", name } }: Resource): string {
  return kind === "Namespace"
    ? NAMESPACE_PROFILE_PREFIX + name
    : `${SERVICE_ACCOUNT_PROFILE_PREFIX}${namespace}.${name}`;
}

/** Returns the labels of a resource plus a label for its name, with `prefix` added to every key. */
function prefixedLabels(prefix: string, { metadata }: Resource): Record<string, string> {
  const out = Object.entries(metadata.labels ?? {}).map(([name, value]) => [prefix + name, value] as const);
  return Object.fromEntries([...out, [prefix + NAME_LABEL, metadata.name]]);
}

/**
 * Converts a Namespace to a profile that passes its labels on to its pods and allows traffic to which no policy
 * applies.
 */
export function convertNamespace(namespace: Resource): ProfileResource {
  return {
    apiVersion: CALICO_V3,
    kind: "Profile",
    metadata: derivedMetadata(namespace, profileName(namespace)),
    spec: {
      ingress: [{ action: "Allow" }],
      egress: [{ action: "Allow" }],
      labelsToApply: prefixedLabels(NAMESPACE_LABEL_PREFIX, namespace),
    },
  };
}

/** Converts a ServiceAccount to a profile that passes its labels on to its pods. The profile has no rules. */
export function convertServiceAccount(account: Resource): ProfileResource {
  return {
    apiVersion: CALICO_V3,
    kind: "Profile",
    metadata: derivedMetadata(account, profileName(account)),
    spec: { labelsToApply: prefixedLabels(SERVICE_ACCOUNT_LABEL_PREFIX, account) },
  };
}

/** The built-in profile that allows all traffic. */
export const DEFAULT_ALLOW_PROFILE: ProfileResource = {
  apiVersion: CALICO_V3,
  kind: "Profile",
  metadata: { name: "projectcalico-default-allow" },
  spec: { ingress: [{ action: "Allow" }], egress: [{ action: "Allow" }] },
};
