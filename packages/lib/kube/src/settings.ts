/**
 * How to reach an API server. The first of these that is present applies: `kubeconfigInline`, `kubeconfig`, `server`,
 * `$HOME/.kube/config`, the pod's ServiceAccount.
 */
export interface KubeSettings {
  /** The contents of a kubeconfig. */
  readonly kubeconfigInline?: string;
  /** The paths in KUBECONFIG. The first file that defines an entry wins. */
  readonly kubeconfig?: readonly string[];
  readonly home?: string;
  /** KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT. */
  readonly inCluster?: { readonly host: string; readonly port: string };
  /** Directory with the pod's `token` and `ca.crt`. Defaults to /var/run/secrets/kubernetes.io/serviceaccount. */
  readonly serviceAccountDirectory?: string;
  /**
   * The proxy variables of a user who runs a command-line tool, which then behaves like kubectl. A kubeconfig gets its
   * proxy from them, its credential plugin gets the terminal, and requests that a busy server refuses are repeated.
   */
  readonly userEnv?: Readonly<Record<string, string | undefined>>;

  // The following settings override the kubeconfig.
  readonly context?: string;
  readonly server?: string;
  readonly token?: string;
  readonly keyFile?: string;
  readonly certFile?: string;
  readonly caFile?: string;
  /** Skips verification of the server's certificate. Also required to send credentials to an `http:` server. */
  readonly insecureSkipTlsVerify?: boolean;

  /** Sustained requests per second. Default: 5. */
  readonly qps?: number;
  /** Requests allowed in a burst. Default: 100. */
  readonly burst?: number;
  /** Receives the API server, or the proxy in front of it, before each request. The request waits for the result. */
  readonly onServers?: (servers: readonly { readonly host: string; readonly port: number }[]) => Promise<void>;
}
