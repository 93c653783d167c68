import { tuneForStartup, tuneForSteadyState } from "@bulrush/base/heap";
import { readLocalSources } from "@bulrush/config/node";
import { openServerTransport } from "@bulrush/kube/client-node";
import { kubernetesConfig, runDaemon } from "@bulrush/server-runtime";
import { loadManagerConfig, usesTypha } from "./config/load-manager-config.ts";
import { createManager } from "./create-manager.ts";

/** Runs the manager's process and resolves with its exit code. */
export function runManager(env: NodeJS.ProcessEnv, configFile = "/etc/bulrush/manager.cfg"): Promise<number> {
  // SIGHUP would otherwise end the process.
  process.on("SIGHUP", () => {});
  tuneForStartup();
  tuneForSteadyState("heavy");
  return runDaemon({
    program: "bulrush-manager",
    env,
    typhaVariable: "MANAGER_TYPHAADDR",
    readSettings: () => loadManagerConfig(readLocalSources(env, configFile)),
    start({ loaded: { values: config }, ...daemon }) {
      const { datastore, clock } = daemon;
      // Kubernetes is the default datastore, so beside Typha it takes a setting to show that there is a cluster.
      const isNamed = [env["KUBECONFIG"], env["DATASTORE_TYPE"], config.DatastoreType].some(Boolean);
      const readsKubernetes = datastore.type === "kubernetes" && (isNamed || !usesTypha(config));
      return createManager(config, {
        ...daemon,
        env,
        random: Math.random,
        openKubernetes: async () => openServerTransport(kubernetesConfig(env, datastore), clock),
        isInCluster: readsKubernetes || (datastore.type !== "file" && "KUBERNETES_SERVICE_HOST" in env),
      });
    },
  });
}
