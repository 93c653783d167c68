import { existsSync, readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { decodeText, messageOf } from "@bulrush/base";
import * as v from "valibot";
import { KubeError } from "../errors.ts";
import type { KubeSettings } from "../settings.ts";
import { findHiddenLineBreak } from "../yaml/kubectl-difference.ts";
import { readYamlDocument } from "../yaml/read.ts";
import { environmentProxy } from "./environment-proxy.ts";

/** Returns the schema of client-go's kubeconfig fields. Relative paths resolve against `directory`. */
// oxlint-disable-next-line bulrush/declared-return-type -- The kubeconfig's type is derived from this schema.
function kubeconfigSchema(directory: string) {
  const text = v.nullish(v.string(), "");
  const path = v.pipe(
    text,
    v.transform((file) => file && resolve(directory, file)),
  );
  const command = v.pipe(
    v.string(),
    v.transform((file) => (file.includes("/") ? resolve(directory, file) : file)),
  );
  const list = <T extends v.GenericSchema>(item: T) => v.nullish(v.array(item), []);
  const flag = v.nullish(v.boolean(), false);
  const cluster = v.object({
    server: text,
    "tls-server-name": text,
    "insecure-skip-tls-verify": flag,
    "certificate-authority": path,
    "certificate-authority-data": text,
    "proxy-url": text,
    "disable-compression": flag,
    extensions: list(v.object({ name: text, extension: v.optional(v.unknown()) })),
  });
  const exec = v.object({
    command,
    args: list(v.string()),
    env: list(v.object({ name: text, value: text })),
    apiVersion: text,
    installHint: text,
    provideClusterInfo: flag,
    interactiveMode: v.nullish(v.picklist(["", "Never", "IfAvailable", "Always"]), ""),
  });
  const user = v.object({
    token: text,
    tokenFile: path,
    username: text,
    password: text,
    "client-certificate": path,
    "client-certificate-data": text,
    "client-key": path,
    "client-key-data": text,
    as: text,
    "as-uid": text,
    "as-groups": list(v.string()),
    "as-user-extra": v.nullish(v.record(v.string(), v.array(v.string())), {}),
    "auth-provider": v.nullish(v.object({ name: text, config: v.nullish(v.record(v.string(), text), {}) })),
    exec: v.nullish(exec),
  });
  const context = v.object({ cluster: text, user: text, namespace: text });
  return v.object({
    clusters: list(v.object({ name: v.string(), cluster: v.nullish(cluster, {}) })),
    users: list(v.object({ name: v.string(), user: v.nullish(user, {}) })),
    contexts: list(v.object({ name: v.string(), context: v.nullish(context, {}) })),
    "current-context": text,
  });
}

type Kubeconfig = v.InferOutput<ReturnType<typeof kubeconfigSchema>>;

type Cluster = Partial<Kubeconfig["clusters"][number]["cluster"]>;
type User = Partial<Kubeconfig["users"][number]["user"]>;

/** The credential plugins that have replaced the auth providers that Kubernetes 1.26 removed. */
const REPLACEMENT_PLUGINS: Readonly<Record<string, string>> = { gcp: "gke-gcloud-auth-plugin", azure: "kubelogin" };

/** The cluster and user entries of the selected context, with absolute paths. */
export interface KubeContext {
  readonly cluster: Cluster & { readonly server: string };
  readonly user: User;
  /** The context's default namespace, or "". */
  readonly namespace: string;
}

/**
 * Merges the kubeconfig files as client-go does, selects a context and applies the overrides in `settings`.
 * client-node's own loader rejects a name that two files have, prefers the last current-context and drops several user fields.
 *
 * @throws KubeError KUBE_BAD_CONFIG. The message never contains a credential.
 */
export function loadContext(settings: KubeSettings): KubeContext {
  const configs = readKubeconfigs(settings);
  const contextName =
    settings.context ?? configs.map((config) => config["current-context"]).find((name) => name !== "");
  const context = configs.flatMap(({ contexts }) => contexts).find(({ name }) => name === contextName)?.context;
  if (configs.length > 0 && contextName !== undefined && context === undefined)
    throw badConfig(`no context "${contextName}"`);
  const cluster = configs.flatMap(({ clusters }) => clusters).find(({ name }) => name === context?.cluster)?.cluster;
  const user = configs.flatMap(({ users }) => users).find(({ name }) => name === context?.user)?.user;

  const selectedCluster = overrideCluster(cluster ?? {}, settings);
  const selectedUser = overrideUser(user ?? {}, settings);
  const isSecure = !selectedCluster.server.startsWith("http:");
  if (context?.user && user === undefined && isSecure && !hasCredentials(selectedUser))
    throw badConfig(`the context "${contextName}" names the user "${context.user}", which is not defined`);
  if (!isSecure && hasCredentials(selectedUser) && !selectedCluster["insecure-skip-tls-verify"])
    throw badConfig(`set K8S_INSECURE_SKIP_TLS_VERIFY to send credentials to ${selectedCluster.server} without TLS`);
  const clusterProblem = clusterConflict(selectedCluster);
  if (clusterProblem !== undefined) throw badConfig(`the cluster "${context?.cluster ?? ""}" ${clusterProblem}`);
  const userProblem = userConflict(selectedUser);
  if (userProblem !== undefined) throw badConfig(`the user "${context?.user ?? ""}" ${userProblem}`);
  return { cluster: selectedCluster, user: selectedUser, namespace: context?.namespace ?? "" };
}

/** As in client-go, a setting about trust replaces all of the kubeconfig's. */
function overrideCluster(cluster: Cluster, settings: KubeSettings): KubeContext["cluster"] {
  const { server: address = cluster.server, caFile, insecureSkipTlsVerify, userEnv } = settings;
  if (!address) throw badConfig("no current context with a cluster");
  // A scheme is case-insensitive, and other code compares it with "http:".
  const server = address.includes("://")
    ? address.replace(/^\w+/, (scheme) => scheme.toLowerCase())
    : `https://${address}`;
  if (!URL.canParse(server)) throw badConfig(`the server "${address}" is not a URL`);
  const proxyUrl = cluster["proxy-url"] || (userEnv && environmentProxy(server, userEnv)) || "";
  if (proxyUrl !== "" && !/^(?:https?|socks\w*):$/.test(URL.parse(proxyUrl)?.protocol ?? "")) {
    const source = cluster["proxy-url"] ? "proxy-url" : "HTTPS_PROXY or HTTP_PROXY";
    throw badConfig(`${source} is not an http, https or socks5 URL`);
  }
  const routed = { ...cluster, server, "proxy-url": proxyUrl };
  if (!caFile && !insecureSkipTlsVerify) return routed;
  return {
    ...routed,
    "insecure-skip-tls-verify": insecureSkipTlsVerify === true,
    "certificate-authority": insecureSkipTlsVerify ? "" : (caFile ?? ""),
    "certificate-authority-data": "",
  };
}

function overrideUser(user: User, { token, certFile, keyFile }: KubeSettings): User {
  return {
    ...user,
    ...(certFile && { "client-certificate": certFile, "client-certificate-data": "" }),
    ...(keyFile && { "client-key": keyFile, "client-key-data": "" }),
    ...(token !== undefined && { token, tokenFile: "", username: "", password: "", "auth-provider": undefined }),
  };
}

function hasCredentials(user: User): boolean {
  const { token, tokenFile, username, exec } = user;
  const certificate = user["client-certificate"] || user["client-certificate-data"];
  return Boolean(token || tokenFile || username || exec || certificate || user["auth-provider"]);
}

/** Returns why client-go refuses a cluster. Accepting it would mean ignoring one of its fields. */
function clusterConflict(cluster: Cluster): string | undefined {
  const { "certificate-authority": file, "certificate-authority-data": data } = cluster;
  if (file && data) return "has both certificate-authority and certificate-authority-data";
  if ((file || data) && cluster["insecure-skip-tls-verify"] && !cluster.server?.startsWith("http:"))
    return "has both a certificate authority and insecure-skip-tls-verify";
  return undefined;
}

/** Returns why client-go refuses a user. */
function userConflict(user: User): string | undefined {
  for (const field of ["client-certificate", "client-key"] as const)
    if (user[field] && user[`${field}-data`]) return `has both ${field} and ${field}-data`;
  const hasCertificate = user["client-certificate"] || user["client-certificate-data"];
  const hasKey = user["client-key"] || user["client-key-data"];
  if (hasCertificate && !hasKey) return "has a client certificate without a client-key";
  if ((user.token || user.tokenFile) && (user.username || user.password)) return "has both a token and a password";
  const hasDetails = user["as-uid"] || user["as-groups"]?.length || Object.keys(user["as-user-extra"] ?? {}).length;
  if (hasDetails && !user.as) return "has as-uid, as-groups or as-user-extra without as";
  const provider = user["auth-provider"];
  if (!provider) return undefined;
  if (user.exec) return "has both exec and auth-provider";
  if (provider.name === "oidc") return undefined;
  const replacement = REPLACEMENT_PLUGINS[provider.name] ?? "a credential plugin";
  return `has the auth-provider "${provider.name}", which kubectl does not support either. Use ${replacement}`;
}

function readKubeconfigs({ kubeconfigInline, kubeconfig = [] }: KubeSettings): Kubeconfig[] {
  if (kubeconfigInline !== undefined) return [parse("kubeconfigInline", ".", () => kubeconfigInline)];
  const files = kubeconfig.filter((file) => existsSync(file));
  if (files.length === 0 && kubeconfig.length > 0) throw badConfig(`no kubeconfig at ${kubeconfig.join(" or ")}`);
  return files.map((file) => parse(file, dirname(file), () => decodeText(readFileSync(file))));
}

function parse(name: string, directory: string, read: () => string): Kubeconfig {
  try {
    const text = read();
    const difference = findHiddenLineBreak(text);
    if (difference !== undefined) throw new Error(`line ${difference.line}: ${difference.problem}`);
    const document = readYamlDocument(text);
    if ("problem" in document) throw new Error(`invalid YAML at line ${document.line}`);
    const result = v.safeParse(kubeconfigSchema(directory), document.value ?? {});
    if (!result.success)
      throw new Error(`${v.getDotPath(result.issues[0]) ?? "the document"} is missing or has the wrong type`);
    for (const section of ["clusters", "users", "contexts"] as const) {
      const names = result.output[section].map((entry) => entry.name);
      const repeated = names.find((each, i) => names.indexOf(each) < i);
      if (repeated !== undefined) throw new Error(`${section} has the name "${repeated}" twice`);
    }
    return result.output;
  } catch (error) {
    throw badConfig(`${name}: ${messageOf(error)}`);
  }
}

function badConfig(detail: string): KubeError {
  return new KubeError("KUBE_BAD_CONFIG", "Loading the kubeconfig", detail);
}
