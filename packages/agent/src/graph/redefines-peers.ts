import { SERVICE_ACCOUNT_PROFILE_PREFIX, type Update } from "@bulrush/model";

/**
 * Returns true if an update changes IP sets for a reason other than the churn of pods and Services. An operator who
 * waits for such a change expects its denied connections to have ended, so they cannot share the paced sweep.
 */
export function redefinesPeers({ key, type }: Update): boolean {
  if (key.type === "NetworkSet" || key.type === "HostEndpoint") return true;
  if (key.type !== "Resource") return false;
  if (key.kind !== "Profile") return key.kind === "Node";
  // The profile of a service account enters and leaves a scope with its pods.
  return type === "updated" || !key.name.startsWith(SERVICE_ACCOUNT_PROFILE_PREFIX);
}
