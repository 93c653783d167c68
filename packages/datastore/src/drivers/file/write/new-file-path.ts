import { hash } from "node:crypto";
import type { ResourceId } from "@bulrush/convert";
import { CALICO_V3, lookupKind } from "@bulrush/model";

/** Linux's NAME_MAX (255), minus space for a numeric suffix and the file extension. */
const MAX_NAME_BYTES = 240;

/**
 * Returns the relative path for a new resource, such as `networkpolicies/shop.web.yaml` or `tiers/platform.yaml`.
 * Non-Calico kinds include their API group: `networkpolicies.networking.k8s.io/shop.web.yaml`.
 *
 * @param attempt Starts at 1. Higher values add a numeric suffix to avoid an existing file.
 */
export function newFilePath({ apiVersion, kind, namespace, name }: ResourceId, attempt: number): string {
  const plural = lookupKind(apiVersion, kind)?.plural ?? kind.toLowerCase();
  const group = apiVersion === CALICO_V3 || !apiVersion.includes("/") ? "" : `.${apiVersion.split("/")[0]}`;
  const full = namespace === "" ? name : `${namespace}.${name}`;
  const short = full.length <= MAX_NAME_BYTES ? full : `${full.slice(0, 200)}-${hash("sha256", full).slice(0, 16)}`;
  return `${plural}${group}/${short}${attempt > 1 ? `-${attempt}` : ""}.yaml`;
}
