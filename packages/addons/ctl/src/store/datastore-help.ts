/** Help paragraph shared by all commands that access the datastore. */
export const DATASTORE_HELP =
  "The datastore is configured by the same environment variables as Typha: DATASTORE_TYPE (file, etcdv3, kubernetes), BULRUSH_DATASTORE_DIR, ETCD_ENDPOINTS and the other ETCD_ variables, and KUBECONFIG. Alternatively, set BULRUSH_DATASTORE_CONFIG to a CalicoAPIConfig file. If none is configured, a standalone host uses the directory of its agent, or /etc/bulrush/policy.";
