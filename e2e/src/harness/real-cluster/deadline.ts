/** Deadline for anything that the cluster does on its own. Generous, because the machine may be busy. */
export const DEADLINE_SECONDS = 180;

/** Options for `waitFor`. The interval is long because most checks start kubectl. */
export const CLUSTER_WAIT: { readonly timeoutMs: number; readonly intervalMs: number } = {
  timeoutMs: DEADLINE_SECONDS * 1000,
  intervalMs: 700,
};
