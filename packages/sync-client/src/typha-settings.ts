/** Turns the `Typha*` settings of the programs on a node into discovery and TLS. */
import type { KubeSettings } from "@bulrush/kube";
import type { Runtime } from "@bulrush/runtime";
import { addressServers } from "./discovery/address-servers.ts";
import { ServiceServers } from "./discovery/service-servers.ts";
import { sliceFeed } from "./discovery/slice-feed.ts";
import type { ServerAddress } from "./server-address.ts";
import type { ServerSource } from "./server-source.ts";
import { tlsFromParameters, type TLSMaterial } from "./tls.ts";

/** Name of the sync port in Typha's Service. No setting changes it. */
const PORT_NAME = "calico-typha";

type Settings<Name extends string> = Readonly<Record<`Typha${Name}`, string>>;

interface DiscoveryOptions extends Runtime {
  readonly config: Settings<"Addr" | "K8sServiceName" | "K8sNamespace">;
}

interface Discovery {
  readonly servers: ServerSource;
  /** Idempotent. */
  readonly close: () => void;
}

/**
 * Returns a function that starts discovering TyphaAddr or, without it, the endpoints of Typha's Service.
 *
 * @param kubernetesConfig Called only if TyphaAddr is unset.
 * @param portName The name of the Service's port, for a server other than Typha.
 * @throws SYNC_CLIENT_BAD_ADDRESS, or an error from `kubernetesConfig`.
 */
export function typhaDiscovery(
  { config, clock, random, logger }: DiscoveryOptions,
  kubernetesConfig: () => KubeSettings,
  portName: string = PORT_NAME,
): () => Discovery {
  const { TyphaAddr, TyphaK8sServiceName: serviceName, TyphaK8sNamespace: namespace } = config;
  if (TyphaAddr !== "") {
    const servers = addressServers(TyphaAddr);
    return () => ({ servers, close: () => {} });
  }
  const kube = kubernetesConfig();
  const watch = (): Discovery => {
    const feed = sliceFeed({ kube, namespace, serviceName, clock });
    const servers = new ServiceServers({ feed, serviceName, portName, clock, random, logger });
    const close = (): void => {
      servers.close();
      feed.close();
    };
    return { servers, close };
  };
  // A process's streams share one watch of the Service, which ends with the last of them.
  const users = new Set<Discovery>();
  let shared: Discovery | undefined;
  return () => {
    const { servers, close } = (shared ??= watch());
    const user: Discovery = {
      servers,
      close() {
        if (!users.delete(user) || users.size > 0) return;
        shared = undefined;
        close();
      },
    };
    users.add(user);
    return user;
  };
}

/**
 * Passes each list of servers to `onServers`, including those that arrive while the client is connected. The client
 * gets a list only after `onServers` has finished.
 */
export function observeServers(
  source: ServerSource,
  onServers: (servers: readonly ServerAddress[]) => void | Promise<void>,
): ServerSource {
  const list = async (): Promise<readonly ServerAddress[]> => {
    const servers = await source.list();
    await onServers(servers);
    return servers;
  };
  const subscribe = (onChange: () => void): (() => void) =>
    source.subscribe?.(() => {
      // The client reports the errors of discovery.
      list().catch(() => {});
      onChange();
    }) ?? (() => {});
  return { list, subscribe };
}

/** Returns undefined if no TLS setting is set. @throws SYNC_CLIENT_TLS_INCOMPLETE. */
export function typhaTls(
  config: Settings<"CAFile" | "CertFile" | "KeyFile" | "CN" | "URISAN" | "TokenFile">,
): (() => Promise<TLSMaterial>) | undefined {
  return tlsFromParameters({
    caFile: config.TyphaCAFile,
    certFile: config.TyphaCertFile,
    keyFile: config.TyphaKeyFile,
    serverCN: config.TyphaCN,
    serverURISAN: config.TyphaURISAN,
    tokenFile: config.TyphaTokenFile,
  });
}
