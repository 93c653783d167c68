import type { OutgoingHttpHeaders } from "node:http";
import { type Clock, messageOf, tryParseJson } from "@bulrush/base";
import { fieldsOf } from "@bulrush/model";
import { KubeConfig } from "@kubernetes/client-node";
import { type Credentials, type CredentialSource, tokenFileReader } from "../credentials.ts";
import { KubeError } from "../errors.ts";
import type { KubeSettings } from "../settings.ts";
import { ExecPlugin } from "./exec-plugin.ts";
import { type KubeContext, loadContext } from "./load.ts";

const MIN_RELOAD_INTERVAL_MS = 10_000;

/**
 * Returns a credential source backed by a kubeconfig. client-node handles certificates, passwords and proxies. A 401
 * response discards the plugin's credential and reloads the files.
 *
 * @throws KubeError KUBE_BAD_CONFIG, or KUBE_UNAUTHORIZED if a user fails to sign in.
 */
export async function kubeconfigCredentials(settings: KubeSettings, clock: Clock): Promise<CredentialSource> {
  const hasUser = settings.userEnv !== undefined;
  let source = new ContextCredentials(loadContext(settings), hasUser, clock);
  let loadedAtMs = clock.monotonicMs();
  if (hasUser) await source.signIn();
  return {
    current: () => source.current(),
    invalidate(rejected) {
      source.invalidate(rejected);
      if (clock.monotonicMs() - loadedAtMs < MIN_RELOAD_INTERVAL_MS) return;
      loadedAtMs = clock.monotonicMs();
      try {
        source = new ContextCredentials(loadContext(settings), hasUser, clock);
      } catch {
        // The kubeconfig may be partially written. The next 401 response retries the reload.
      }
    },
  };
}

/** The credentials of one version of a kubeconfig's context. */
class ContextCredentials implements CredentialSource {
  readonly #context: KubeContext;
  readonly #clock: Clock;
  readonly #config: KubeConfig;
  readonly #readToken: (() => Promise<string>) | undefined;
  readonly #plugin: ExecPlugin | undefined;

  constructor(context: KubeContext, hasUser: boolean, clock: Clock) {
    const { cluster, user } = context;
    const { exec, tokenFile, token } = user;
    this.#context = context;
    this.#clock = clock;
    this.#config = toKubeConfig(context);
    this.#readToken = tokenFile ? tokenFileReader(tokenFile, token) : undefined;
    // As in client-go, a static credential disables the plugin.
    const hasStatic =
      token || tokenFile || user.username || user["client-certificate"] || user["client-certificate-data"];
    this.#plugin = exec && !hasStatic ? ExecPlugin.of({ exec, cluster, hasUser }) : undefined;
  }

  async signIn(): Promise<void> {
    try {
      await this.#plugin?.credential(this.#clock);
    } catch (cause) {
      throw new KubeError("KUBE_UNAUTHORIZED", "Signing in", messageOf(cause), { cause });
    }
  }

  async current(): Promise<Credentials> {
    const { cluster } = this.#context;
    const credentials = { server: cluster.server, headers: impersonationHeaders(this.#context) } as Credentials;
    await this.#config.applyToHTTPSOptions(credentials);
    // An explicit value keeps NODE_TLS_REJECT_UNAUTHORIZED from turning the verification off.
    credentials.rejectUnauthorized = cluster["insecure-skip-tls-verify"] !== true;
    const fromPlugin = await this.#plugin?.credential(this.#clock);
    if (fromPlugin?.clientCertificateData) {
      credentials.cert = fromPlugin.clientCertificateData;
      credentials.key = fromPlugin.clientKeyData;
    }
    const token = fromPlugin?.token ?? (await this.#readToken?.()) ?? this.#oidcToken();
    if (token) credentials.headers["Authorization"] = `Bearer ${token}`;
    // The HTTPS agent of @kubernetes/client-node does not reuse connections. Use it only when a proxy is configured.
    const proxyUrl = cluster["proxy-url"];
    if (proxyUrl) return { ...credentials, proxyUrl };
    delete credentials.agent;
    return credentials;
  }

  invalidate({ headers, cert }: Credentials): void {
    this.#plugin?.discard(({ token, clientCertificateData }) =>
      token === "" ? cert === clientCertificateData : headers["Authorization"] === `Bearer ${token}`,
    );
  }

  /**
   * Returns the ID token of the `oidc` auth provider. Refreshing it would use up a refresh token that kubectl still
   * needs, because Bulrush never writes a kubeconfig.
   */
  #oidcToken(): string | undefined {
    const provider = this.#context.user["auth-provider"];
    if (!provider) return undefined;
    const token = provider.config["id-token"] ?? "";
    const [, payload = ""] = token.split(".");
    const claims = fieldsOf(tryParseJson(Buffer.from(payload, "base64url").toString()));
    if (Number(claims["exp"]) * 1000 > this.#clock.nowMs()) return token;
    throw new Error("the kubeconfig's OIDC id-token is missing or has expired. Run any kubectl command to refresh it");
  }
}

function toKubeConfig({ cluster, user }: KubeContext): KubeConfig {
  const name = "selected";
  const { exec: _, "auth-provider": __, ...staticUser } = user;
  const libraryCluster = {
    ...cluster,
    // Go lets a SOCKS5 proxy resolve the server's name. The library does so only for this scheme.
    "proxy-url": cluster["proxy-url"]?.replace(/^socks5:/, "socks5h:"),
    // The library requires this for a server without TLS.
    ...(cluster.server.startsWith("http:") && { "insecure-skip-tls-verify": true }),
  };
  const config = new KubeConfig();
  try {
    config.loadFromString(
      JSON.stringify({
        clusters: [{ name, cluster: libraryCluster }],
        users: [{ name, user: { ...staticUser, token: user.token?.trim(), as: user.as || undefined } }],
        contexts: [{ name, context: { cluster: name, user: name } }],
        "current-context": name,
      }),
    );
  } catch (cause) {
    throw new KubeError("KUBE_BAD_CONFIG", "Loading the kubeconfig", messageOf(cause), { cause });
  }
  return config;
}

/** Returns the group, UID and extra impersonation headers, because client-node sets only Impersonate-User. */
function impersonationHeaders({ user }: KubeContext): OutgoingHttpHeaders {
  const headers: OutgoingHttpHeaders = { "Impersonate-Group": user["as-groups"] ?? [] };
  if (user["as-uid"]) headers["Impersonate-Uid"] = user["as-uid"];
  for (const [key, values] of Object.entries(user["as-user-extra"] ?? {}))
    headers[`Impersonate-Extra-${encodeURIComponent(key)}`] = values;
  return headers;
}
