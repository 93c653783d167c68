import type { LabelReader } from "@bulrush/selector";

/** Implements `Explainer.ownerOf` for the pod `namespace/name`. */
export function podOwner(pod: string, generateName: string | undefined, labels: Pick<LabelReader, "get">): string {
  if (generateName === undefined || generateName === "") return pod;
  const hash = labels.get("pod-template-hash") ?? labels.get("rollouts-pod-template-hash");
  let name = generateName.replace(/-$/, "");
  if (hash !== undefined && name.endsWith(`-${hash}`)) name = name.slice(0, -hash.length - 1);
  // An indexed Job adds the index to `generateName`. A CronJob names its Jobs after the minutes since 1970.
  name = (labels.get("batch.kubernetes.io/job-name") ?? labels.get("job-name"))?.replace(/-\d{8}$/, "") ?? name;
  return pod.slice(0, pod.indexOf("/") + 1) + name;
}
