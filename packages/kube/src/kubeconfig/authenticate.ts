import { readFileSync } from "node:fs";
import type { OutgoingHttpHeaders } from "node:http";
import { type Clock, messageOf } from "@bulrush/base";
import { KubeConfig } from "@kubernetes/client-node";
import { type Credentials, type CredentialSource, tokenFileReader } from "../credentials.ts";
import { KubeError } from "../errors.ts";
import type { KubeSettings } from "../settings.ts";
import { type KubeContext, loadContext } from "./load.ts";

const MIN_RELOAD_INTERVAL_MS = 10_000;

/**
 * Returns a credential source backed by a kubeconfig. client-node handles certificates, exec plugins, OIDC and proxies.
 * A 401 response reloads the files, which also discards a plugin's cached credential.
 *
 * @throws KubeError KUBE_BAD_CONFIG.
 */
export function kubeconfigCredentials(settings: KubeSettings, clock: Clock): CredentialSource {
  let authenticate = authenticator(loadContext(settings));
  let loadedAtMs = clock.monotonicMs();
  return {
    current: () => authenticate(),
    invalidate() {
      if (clock.monotonicMs() - loadedAtMs < MIN_RELOAD_INTERVAL_MS) return;
      loadedAtMs = clock.monotonicMs();
      try {
        authenticate = authenticator(loadContext(settings));
      } catch {
        // The kubeconfig may be partially written. The next 401 response retries the reload.
      }
    },
  };
}

function authenticator(context: KubeContext): () => Promise<Credentials> {
  const { cluster, user } = context;
  const config = toKubeConfig(context);
  const readToken = user.tokenFile ? tokenFileReader(user.tokenFile, user.token) : undefined;
  return async () => {
    const credentials: Credentials = { server: cluster.server, headers: impersonationHeaders(context) };
    await config.applyToHTTPSOptions(credentials);
    if (readToken !== undefined) credentials.headers["Authorization"] = `Bearer ${await readToken()}`;
    // The HTTPS agent of @kubernetes/client-node does not reuse connections and ignores rotated certificates. Use it
    // only when a proxy is configured.
    const proxyUrl = cluster["proxy-url"];
    if (typeof proxyUrl === "string" && proxyUrl !== "") return { ...credentials, proxyUrl };
    delete credentials.agent;
    return credentials;
  };
}

function toKubeConfig(context: KubeContext): KubeConfig {
  const name = "selected";
  const config = new KubeConfig();
  try {
    config.loadFromString(
      JSON.stringify({
        clusters: [{ name, cluster: context.cluster }],
        users: [{ name, user: { ...context.user, token: context.user.token?.trim(), exec: execPlugin(context) } }],
        contexts: [{ name, context: { cluster: name, user: name } }],
        "current-context": name,
      }),
    );
  } catch (cause) {
    throw new KubeError("KUBE_BAD_CONFIG", "Loading the kubeconfig", messageOf(cause), { cause });
  }
  return config;
}

/** Returns the exec plugin with KUBERNETES_EXEC_INFO set. As in client-go, a static credential disables the plugin. */
function execPlugin({ cluster, user }: KubeContext): KubeContext["user"]["exec"] {
  const { exec } = user;
  const staticFields = ["token", "tokenFile", "username", "client-certificate", "client-certificate-data"];
  if (!exec || staticFields.some((field) => user[field])) return undefined;
  const spec = { interactive: false, cluster: exec["provideClusterInfo"] === true ? clusterInfo(cluster) : undefined };
  const value = JSON.stringify({ apiVersion: exec["apiVersion"], kind: "ExecCredential", spec });
  return { ...exec, env: [...exec.env, { name: "KUBERNETES_EXEC_INFO", value }] };
}

function clusterInfo({ "certificate-authority": caFile, extensions, ...fields }: KubeContext["cluster"]): object {
  return {
    ...fields,
    ...(caFile && { "certificate-authority-data": readFileSync(caFile, "base64") }),
    config: extensions?.find(({ name }) => name === "client.authentication.k8s.io/exec")?.extension,
  };
}

/** Returns the group, UID and extra impersonation headers, because client-node sets only Impersonate-User. */
function impersonationHeaders({ user }: KubeContext): OutgoingHttpHeaders {
  const headers: OutgoingHttpHeaders = { "Impersonate-Group": user["as-groups"] ?? [] };
  if (user["as-uid"]) headers["Impersonate-Uid"] = user["as-uid"];
  for (const [key, values] of Object.entries(user["as-user-extra"] ?? {}))
    headers[`Impersonate-Extra-${encodeURIComponent(key)}`] = values;
  return headers;
}
