/** Decides which Typhas a command queries: the --admin URLs, the pods of a cluster, or the Typha on this host. */
import { once } from "node:events";
import { connect } from "node:net";
import { messageOf } from "@bulrush/base";
import { datastoreConfigFromEnvironment } from "@bulrush/datastore";
import { hasKubeconfig } from "@bulrush/kube";
import { tlsFromParameters, tlsOptions } from "@bulrush/sync-client";
import type { V1Pod } from "@kubernetes/client-node";
import { INSTALLATION_OPTION, namesCluster } from "../cli/cluster-options.ts";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportWarnings } from "../cli/report.ts";
import { findInstallation, type Installation, listPods, TYPHA_PODS } from "../cluster/installation.ts";
import { isReady, isRunning, podName, unreadyReason } from "../cluster/pods.ts";
import { inputError, usageError } from "../errors.ts";
import { settingOf, TLS_OPTIONS, tlsParameters } from "../cli/tls-options.ts";
import { type AdminClient, adminClient } from "./admin-http.ts";
import { adminToken, readToken, tokenFileOf } from "./admin-token.ts";
import { ForwardingAgent } from "./forwarding-agent.ts";

export type { AdminClient };

const TOKEN_FILE_OPTION: OptionSpec = {
  name: "token-file",
  value: "FILE",
  doc: "Bearer token for the admin API. Default: BULRUSH_ADMIN_TOKEN_FILE, or a token of ServiceAccount bulrush-viewer, requested with your kubeconfig.",
};

/** Command-line options for connecting to Typha's admin API. */
export const ADMIN_OPTIONS: readonly OptionSpec[] = [
  {
    name: "admin",
    value: "URL",
    doc: "URL of a Typha admin API. Repeat for each replica. https requires the TLS options. Default: the Typha pods in your kubeconfig's cluster, or else http://localhost:9097.",
  },
  TOKEN_FILE_OPTION,
  ...TLS_OPTIONS,
  INSTALLATION_OPTION,
];

const DEFAULT_PORT = "9097";

/** The Typhas that a command line selects. */
export interface Typhas {
  /** A client for each running replica, ready replicas first. Empty only if `installation` is set. */
  readonly admins: readonly AdminClient[];
  /** Set if the Typhas were found in a cluster. */
  readonly installation?: Installation;
  /** All Typha pods of the installation, in the order of `admins`, followed by those that are not running. */
  readonly pods: readonly V1Pod[];
}

/** Finds the Typhas without contacting them. Throws CTL_USAGE for an invalid URL, or CTL_INPUT if there is no Typha. */
export async function findTyphas(args: Arguments, io: CommandIo): Promise<Typhas> {
  if (args.has("admin")) return typhasAt(args.all("admin"), args, io);
  if (namesCluster(args)) return typhasInCluster(args, io);
  const port = settingOf(io.env, "TYPHA_ADMINPORT") ?? DEFAULT_PORT;
  const localUrl = `http://localhost:${port}`;
  const config = datastoreConfigFromEnvironment(io.env);
  if (config.type !== "kubernetes") return localTypha(localUrl, tokenFileOf(args, io));
  if (hasKubeconfig(config))
    return typhasInCluster(args, io).catch(async (error: unknown) => {
      if (!(await isListening(port))) throw error;
      await reportWarnings([`Using ${localUrl} instead of the cluster. ${messageOf(error).split("\n")[0]}`], io);
      // A configured token is meant for the cluster.
      return localTypha(localUrl, undefined);
    });
  if (await isListening(port)) return localTypha(localUrl, tokenFileOf(args, io));
  if (config.inCluster !== undefined) return typhasInCluster(args, io);
  throw inputError(
    `Cannot find Typha: there is no kubeconfig (KUBECONFIG or ~/.kube/config), and nothing listens at ${localUrl}. Set --kubeconfig or --admin.`,
  );
}

/**
 * Returns a client for the routes that any replica serves for the whole fleet. It keeps using one replica. If that one
 * fails, it tries the others, and looks for new pods in the next request.
 */
export function anyTypha(args: Arguments, io: CommandIo, known?: Typhas): AdminClient {
  let typhas = known && Promise.resolve(known);
  let current: AdminClient | undefined;
  const call = async <T>(send: (admin: AdminClient) => Promise<T>): Promise<T> => {
    if (current !== undefined) {
      try {
        return await send(current);
      } catch {
        current = typhas = undefined;
      }
    }
    try {
      const found = await (typhas ??= findTyphas(args, io));
      const errors: unknown[] = [];
      for (const admin of found.admins) {
        try {
          const result = await send(admin);
          current = admin;
          return result;
        } catch (error) {
          errors.push(error);
        }
      }
      throw errors.length === 0 ? noTyphaError(found) : inputError(errors.map(messageOf).join("; "), errors[0]);
    } catch (error) {
      typhas = undefined;
      throw error;
    }
  };
  return {
    get url() {
      return current?.url ?? "Typha";
    },
    get: <T>(path: string) => call((admin) => admin.get<T>(path)),
    post: <T>(path: string, body: unknown) => call((admin) => admin.post<T>(path, body)),
    open: (path, body) => call((admin) => admin.open(path, body)),
  };
}

function noTyphaError({ installation, pods }: Typhas): Error {
  const reasons = pods.length === 0 ? [`no pod has the labels ${TYPHA_PODS}`] : pods.map(unreadyReason);
  return inputError(`No Typha is running in namespace ${installation?.namespace}: ${reasons.join("; ")}`);
}

async function typhasAt(urls: readonly string[], args: Arguments, io: CommandIo): Promise<Typhas> {
  const isSecure = (url: string): boolean => url.startsWith("https:");
  const tls = urls.some(isSecure) ? await tlsFromParameters(tlsParameters(args, io))?.() : undefined;
  const admins = urls.map((text) => {
    if (!/^https?:\/\//.test(text) || !URL.canParse(text)) throw usageError(`--admin ${text} is not an http(s) URL`);
    const url = text.replace(/\/+$/, "");
    if (isSecure(url) && tls === undefined) throw usageError(`${url} needs --ca-file, --cert-file and --key-file`);
    const options = { agent: false, ...(isSecure(url) && tls !== undefined && tlsOptions(tls)) };
    return adminClient({ url, baseUrl: url, options, getToken: (challenge) => adminToken(args, io, challenge) });
  });
  return { admins, pods: [] };
}

/** Returns the Typha on this host. Any local user can listen on its port, so no token is ever requested for it. */
function localTypha(url: string, tokenFile: string | undefined): Typhas {
  const getToken = async (): Promise<string> => {
    if (tokenFile === undefined) throw new Error(`the server requires a token. To send one, set --admin ${url}`);
    return readToken(tokenFile);
  };
  return { admins: [adminClient({ url, baseUrl: url, options: { agent: false }, getToken })], pods: [] };
}

async function typhasInCluster(args: Arguments, io: CommandIo): Promise<Typhas> {
  const installation = await findInstallation(args, io);
  const rank = (pod: V1Pod): number =>
    !isRunning(pod) ? 3 : !isReady(pod) ? 2 : pod.metadata?.deletionTimestamp === undefined ? 0 : 1;
  const pods = (await listPods(installation, TYPHA_PODS)).toSorted((a, b) => rank(a) - rank(b));
  const admins = pods.filter(isRunning).map((pod) => {
    const env = pod.spec?.containers.flatMap((container) => container.env ?? []);
    const port = Number(env?.findLast(({ name }) => name === "TYPHA_ADMINPORT")?.value ?? DEFAULT_PORT);
    return adminClient({
      url: `pod/${podName(pod)}`,
      baseUrl: "http://localhost",
      options: { agent: new ForwardingAgent(installation, podName(pod), port) },
      getToken: (challenge) => adminToken(args, io, challenge, installation),
    });
  });
  return { admins, installation, pods };
}

async function isListening(port: string): Promise<boolean> {
  try {
    const socket = connect(Number(port), "localhost");
    await once(socket, "connect");
    socket.destroy();
    return true;
  } catch {
    return false;
  }
}
