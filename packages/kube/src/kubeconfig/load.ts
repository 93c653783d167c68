import { existsSync, readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { messageOf } from "@bulrush/base";
import * as v from "valibot";
import { KubeError } from "../errors.ts";
import type { KubeSettings } from "../settings.ts";
import { readYamlDocument } from "../yaml/read.ts";

/** Returns the schema of the kubeconfig fields that Bulrush interprets. Relative paths resolve against `directory`. */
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
  const cluster = v.looseObject({
    server: text,
    "certificate-authority": path,
    extensions: list(v.object({ name: text, extension: v.optional(v.unknown()) })),
  });
  const user = v.looseObject({
    token: text,
    tokenFile: path,
    "client-certificate": path,
    "client-key": path,
    "as-uid": text,
    "as-groups": list(v.string()),
    "as-user-extra": v.nullish(v.record(v.string(), v.array(v.string())), {}),
    exec: v.nullish(v.looseObject({ command, env: list(v.object({ name: text, value: text })) })),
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

/** The cluster and user entries of the selected context, with absolute paths. */
export interface KubeContext {
  readonly cluster: Partial<Kubeconfig["clusters"][number]["cluster"]> & { readonly server: string };
  readonly user: Partial<Kubeconfig["users"][number]["user"]>;
  /** The context's default namespace, or "". */
  readonly namespace: string;
}

/**
 * Merges the kubeconfig files as client-go does, selects a context and applies the overrides in `settings`.
 * client-node's own loader rejects duplicate names, prefers the last current-context and drops several user fields.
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

  const { server: address = cluster?.server, token, caFile, certFile, keyFile } = settings;
  if (!address) throw badConfig("no current context with a cluster");
  const server = address.includes("://") ? address : `https://${address}`;
  if (!URL.canParse(server)) throw badConfig(`the server "${address}" is not a URL`);
  const isInsecure = settings.insecureSkipTlsVerify ?? cluster?.["insecure-skip-tls-verify"] === true;
  if (server.startsWith("http:") && !isInsecure)
    throw badConfig(`set K8S_INSECURE_SKIP_TLS_VERIFY to use ${server} without TLS`);
  const certificate = {
    ...(certFile && { "client-certificate": certFile }),
    ...(keyFile && { "client-key": keyFile }),
  };
  return {
    cluster: {
      ...cluster,
      ...(caFile && { "certificate-authority": caFile }),
      server,
      "insecure-skip-tls-verify": isInsecure,
    },
    user: token === undefined ? { ...user, ...certificate } : { token },
    namespace: context?.namespace ?? "",
  };
}

function readKubeconfigs({ kubeconfigInline, kubeconfig = [] }: KubeSettings): Kubeconfig[] {
  if (kubeconfigInline !== undefined) return [parse("kubeconfigInline", ".", () => kubeconfigInline)];
  const files = kubeconfig.filter((file) => existsSync(file));
  if (files.length === 0 && kubeconfig.length > 0) throw badConfig(`no kubeconfig at ${kubeconfig.join(" or ")}`);
  return files.map((file) => parse(file, dirname(file), () => readFileSync(file, "utf8")));
}

function parse(name: string, directory: string, read: () => string): Kubeconfig {
  try {
    const document = readYamlDocument(read());
    if ("problem" in document) throw new Error(`invalid YAML at line ${document.line}`);
    const result = v.safeParse(kubeconfigSchema(directory), document.value ?? {});
    if (result.success) return result.output;
    throw new Error(`${v.getDotPath(result.issues[0]) ?? "the document"} is missing or has the wrong type`);
  } catch (error) {
    throw badConfig(`${name}: ${messageOf(error)}`);
  }
}

function badConfig(detail: string): KubeError {
  return new KubeError("KUBE_BAD_CONFIG", "Loading the kubeconfig", detail);
}
