import { messageOf, systemClock } from "@bulrush/base";
import { datastoreConfigFromEnvironment, type KubernetesDatastoreConfig } from "@bulrush/datastore";
import { contextNamespace, KubeError, type KubeSettings, type KubeTransport, openTransport } from "@bulrush/kube";
import type { Arguments } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { inputError, usageError } from "../errors.ts";
import { needsDirectory } from "../standalone/find-host.ts";

/** Kubernetes API rate limit. The default is too low for cleanup, which reads every pending Node on each poll. */
export const REQUESTS_PER_SECOND = 50;

/** Reads the Kubernetes connection settings. @throws CtlError if the environment selects another datastore type. */
export function kubernetesSettings(io: CommandIo): KubernetesDatastoreConfig {
  const config = datastoreConfigFromEnvironment({ DATASTORE_TYPE: "kubernetes", ...io.env });
  if (config.type !== "kubernetes")
    throw usageError(`This command requires DATASTORE_TYPE=kubernetes, not ${config.type}`);
  return config;
}

/** Creates a transport. Its idle connections do not keep the process alive. @throws CtlError for invalid settings. */
export function openKube(settings: KubeSettings): Promise<KubeTransport> {
  const transport = openTransport({ qps: REQUESTS_PER_SECOND, ...settings }, systemClock({ keepAlive: true }));
  return request("configure the Kubernetes client", transport);
}

/** Returns the namespace that kubectl would use: -n, then that of the kubeconfig's context, then "default". */
export async function selectedNamespace(args: Arguments, io: CommandIo): Promise<string> {
  const given = args.get("namespace");
  if (given) return given;
  if (needsDirectory(io.env)) return "default";
  const config = datastoreConfigFromEnvironment(io.env);
  if (config.type !== "kubernetes") return "default";
  // A command that needs the kubeconfig reports its errors when it connects.
  return (await contextNamespace(config).catch(() => undefined)) ?? "default";
}

/** Awaits an API request. @throws CtlError "Failed to OPERATION: reason". */
export async function request<T>(operation: string, response: Promise<T>): Promise<T> {
  try {
    return await response;
  } catch (error) {
    const status = error instanceof KubeError && error.data["status"];
    const detail = error instanceof KubeError ? error.detail : messageOf(error);
    throw inputError(`Failed to ${operation}: ${typeof status === "number" ? `${status} ` : ""}${detail}`, error);
  }
}
