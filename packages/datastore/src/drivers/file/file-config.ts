/** A directory of manifests. Bounds: what is over one is told, and the last good contents stay. */
export interface FileDatastoreConfig {
  readonly type: "file";
  readonly directory: string;
  /** Time between full scans, beside the ones that file events cause. Default 5,000. */
  readonly rescanIntervalMs?: number;
  /** Quiet time after a file event before a scan. Default 20. */
  readonly debounceMs?: number;
  /** A larger file is refused. Default 16 MiB. */
  readonly maxFileBytes?: number;
  /** More files than this: the rest (in byte order of path) is refused. Default 20,000. */
  readonly maxFiles?: number;
  /** FELIX_INTERFACEPREFIX. Default "cali". */
  readonly interfacePrefix?: string;
  /** Tunnel addresses and IPAM blocks come from the pod CIDRs of nodes. Default false. */
  readonly usePodCIDR?: boolean;
}
