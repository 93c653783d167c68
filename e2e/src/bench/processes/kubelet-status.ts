/** The part of a Node's status that its kubelet rewrites. */

/** The default of the kubelet's `nodeStatusMaxImages`, which a node reaches after some weeks. */
const IMAGES = 50;

const CONDITIONS = [
  { type: "MemoryPressure", status: "False", reason: "KubeletHasSufficientMemory" },
  { type: "DiskPressure", status: "False", reason: "KubeletHasNoDiskPressure" },
  { type: "PIDPressure", status: "False", reason: "KubeletHasSufficientPID" },
  { type: "Ready", status: "True", reason: "KubeletReady" },
];

const RESOURCES = { cpu: "8", memory: "32Gi", "ephemeral-storage": "100Gi", pods: "110" };

const images = Array.from({ length: IMAGES }, (_, number) => {
  const repository = `registry.example.com/team/image-${number}`;
  const digest = number.toString(16).padStart(64, "0");
  return { names: [`${repository}@sha256:${digest}`, `${repository}:1.0`], sizeBytes: 100_000_000 + number };
});

/** Returns the status of a healthy node, about 10 kB as JSON. `lastHeartbeatTime` is an RFC 3339 time. */
export function kubeletStatus(lastHeartbeatTime: string): object {
  const lastTransitionTime = "2026-10-01T00:00:00Z";
  const conditions = CONDITIONS.map((condition) => ({ ...condition, lastHeartbeatTime, lastTransitionTime }));
  return { capacity: RESOURCES, allocatable: RESOURCES, conditions, images };
}
