/** Decides which Typhas or managers a command queries: the --admin URLs, the pods of a cluster, or the one on this host. */
import { messageOf } from "@bulrush/base";
import { canConnect } from "@bulrush/base/can-connect";
import { datastoreConfigFromEnvironment } from "@bulrush/datastore";
import { hasKubeconfig } from "@bulrush/kube";
import { ROUTES } from "@bulrush/proto/admin";
import { tlsFromParameters, tlsOptions } from "@bulrush/sync-client";
import type { V1Pod } from "@kubernetes/client-node";
import { INSTALLATION_OPTION, namesCluster } from "../cli/cluster-options.ts";
import type { Arguments, OptionSpec } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { reportWarnings } from "../cli/report.ts";
import {
  findInstallation,
  type Installation,
  isManagerDisabled,
  listPods,
  MANAGER_PODS,
  TYPHA_PODS,
} from "../cluster/installation.ts";
import { isReady, isRunning, podName, unreadyReason } from "../cluster/pods.ts";
import { inputError, usageError } from "../errors.ts";
import { settingOf, TLS_OPTIONS, tlsParameters } from "../cli/tls-options.ts";
import { TYPHA_ADMIN_PORT } from "../standalone/find-host.ts";
import { type AdminClient, adminClient } from "./admin-http.ts";
import { adminToken, readToken, tokenFileOf } from "./admin-token.ts";
import { ForwardingAgent } from "./forwarding-agent.ts";
import { reviewFailureOf } from "./review-failure.ts";

export type { AdminClient };

const TOKEN_FILE_OPTION: OptionSpec = {
  name: "token-file",
  value: "FILE",
  doc: "Bearer token for the admin API. Default: BULRUSH_ADMIN_TOKEN_FILE, or a token of ServiceAccount bulrush-viewer, requested with your kubeconfig.",
};

/** Command-line options for connecting to Typha's admin API and the manager's API. */
export const ADMIN_OPTIONS: readonly OptionSpec[] = [
  {
    name: "admin",
    value: "URL",
    doc: "URL of the API of a Typha or a manager. Repeat for each replica. A Typha's URL also selects the manager on port 9087 of its host. https requires the TLS options. Default: the pods in your kubeconfig's cluster, or else localhost.",
  },
  TOKEN_FILE_OPTION,
  ...TLS_OPTIONS,
  INSTALLATION_OPTION,
];

/** A program that has an API. */
const TYPHA = {
  name: "Typha",
  labels: TYPHA_PODS,
  account: "bulrush-typha",
  setting: "TYPHA_ADMINPORT",
  port: TYPHA_ADMIN_PORT,
};
const MANAGER = {
  name: "manager",
  labels: MANAGER_PODS,
  account: "bulrush-manager",
  setting: "MANAGER_ADMINPORT",
  port: "9087",
};
type Program = typeof TYPHA;

/** The Typhas or the managers that a command line selects. */
export interface Replicas {
  /** A client for each running replica, ready replicas first. Empty only if `installation` is set. */
  readonly admins: readonly AdminClient[];
  /** Set if the replicas were found in a cluster. */
  readonly installation?: Installation;
  /** All pods of the program, in the order of `admins`, followed by those that are not running. */
  readonly pods: readonly V1Pod[];
}

/** Finds the Typhas without contacting them. Throws CTL_USAGE for an invalid URL, or CTL_INPUT if there is no Typha. */
export async function findTyphas(args: Arguments, io: CommandIo): Promise<Replicas> {
  return args.has("admin") ? replicasAt(args.all("admin"), args, io) : findReplicas(TYPHA, args, io);
}

/** Like {@link findTyphas}. An --admin URL that is Typha's stands for the manager on the same host. */
async function findManagers(args: Arguments, io: CommandIo): Promise<Replicas> {
  if (args.has("socket")) return localManager(args, io);
  if (!args.has("admin")) return findReplicas(MANAGER, args, io);
  const { admins } = await replicasAt(args.all("admin"), args, io);
  const urls = await Promise.all(admins.map((admin) => managerUrlOf(admin, io)));
  return replicasAt([...new Set(urls)], args, io);
}

async function managerUrlOf(admin: AdminClient, io: CommandIo): Promise<string> {
  const url = new URL(admin.url);
  const isTypha = url.port === portOf(TYPHA, io) || (await lacksManagerApi(admin));
  if (!isTypha) return admin.url;
  url.port = portOf(MANAGER, io);
  return url.origin;
}

/** Returns true if a server answers the manager's status route with 404, and false if the request fails. */
async function lacksManagerApi(admin: AdminClient): Promise<boolean> {
  try {
    const response = await admin.open(ROUTES.managerStatus.url);
    response.resume();
    return response.statusCode === 404;
  } catch {
    return false;
  }
}

function localManager(args: Arguments, io: CommandIo): Replicas {
  return localReplica(`http://localhost:${portOf(MANAGER, io)}`, tokenFileOf(args, io));
}

/** Returns the managers of an installation, or else the one at --admin or on this host. */
export async function managersOf(cluster: Installation | undefined, args: Arguments, io: CommandIo): Promise<Replicas> {
  if (cluster !== undefined) return replicasIn(cluster, MANAGER, args, io);
  return args.has("admin") ? findManagers(args, io) : localManager(args, io);
}

function portOf({ setting, port }: Program, io: CommandIo): string {
  return settingOf(io.env, setting) ?? port;
}

async function findReplicas(program: Program, args: Arguments, io: CommandIo): Promise<Replicas> {
  const inCluster = async (): Promise<Replicas> => replicasIn(await findInstallation(args, io), program, args, io);
  if (namesCluster(args)) return inCluster();
  const port = portOf(program, io);
  const localUrl = `http://localhost:${port}`;
  const config = datastoreConfigFromEnvironment(io.env);
  if (config.type !== "kubernetes") return localReplica(localUrl, tokenFileOf(args, io));
  if (hasKubeconfig(config))
    return inCluster().catch(async (error: unknown) => {
      if (!(await canConnect({ port: Number(port) }))) throw error;
      await reportWarnings([`Using ${localUrl} instead of the cluster. ${messageOf(error).split("\n")[0]}`], io);
      // A configured token is meant for the cluster.
      return localReplica(localUrl, undefined);
    });
  if (await canConnect({ port: Number(port) })) return localReplica(localUrl, tokenFileOf(args, io));
  if (config.inCluster !== undefined) return inCluster();
  const where =
    program === MANAGER ? "the manager's host" : "a replica's host. If this is one, run systemctl status bulrush-typha";
  throw inputError(
    `Cannot find ${program === MANAGER ? "the manager" : "Typha"}: there is no kubeconfig (KUBECONFIG or ~/.kube/config), and nothing listens at ${localUrl}. Set --kubeconfig or --admin, or run the command on ${where}.`,
  );
}

/**
 * Returns a client for the routes that any replica serves for the whole fleet. It keeps using one replica. If that one
 * fails, it tries the others, and looks for new pods in the next request.
 */
export function anyTypha(args: Arguments, io: CommandIo, known?: Replicas): AdminClient {
  return anyReplica(TYPHA, () => findTyphas(args, io), known);
}

/** Like {@link anyTypha}. */
export function anyManager(args: Arguments, io: CommandIo): AdminClient {
  return anyReplica(MANAGER, () => findManagers(args, io));
}

function anyReplica(program: Program, find: () => Promise<Replicas>, known?: Replicas): AdminClient {
  let replicas = known && Promise.resolve(known);
  let current: AdminClient | undefined;
  const call = async <T>(send: (admin: AdminClient) => Promise<T>): Promise<T> => {
    if (current !== undefined) {
      try {
        return await send(current);
      } catch {
        current = undefined;
        replicas = undefined;
      }
    }
    try {
      replicas ??= find();
      const found = await replicas;
      const hasNoManager = program === MANAGER && found.pods.length === 0 && found.installation !== undefined;
      if (hasNoManager && (await isManagerDisabled(found.installation)))
        throw inputError("This command needs the manager. Install it with the Helm value manager.enabled=true");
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
      // A replica that names the cause says more than those that repeat it or do not respond.
      throw (
        errors.find(reviewFailureOf) ??
        (errors.length === 0 ? noReplicaError(program, found) : inputError(errors.map(messageOf).join("; "), errors[0]))
      );
    } catch (error) {
      replicas = undefined;
      throw error;
    }
  };
  return {
    get url() {
      return current?.url ?? program.name;
    },
    get: <T>(path: string) => call((admin) => admin.get<T>(path)),
    post: <T>(path: string, body: unknown) => call((admin) => admin.post<T>(path, body)),
    open: (path, body) => call((admin) => admin.open(path, body)),
  };
}

function noReplicaError({ name, labels }: Program, { installation, pods }: Replicas): Error {
  const reasons = pods.length === 0 ? [`no pod has the labels ${labels}`] : pods.map(unreadyReason);
  return inputError(`No ${name} is running in namespace ${installation?.namespace}: ${reasons.join("; ")}`);
}

async function replicasAt(urls: readonly string[], args: Arguments, io: CommandIo): Promise<Replicas> {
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

/** Returns the server on this host. Any local user can listen on its port, so no token is ever requested for it. */
function localReplica(url: string, tokenFile: string | undefined): Replicas {
  const getToken = async (): Promise<string> => {
    if (tokenFile === undefined) throw new Error(`the server requires a token. To send one, set --admin ${url}`);
    return readToken(tokenFile);
  };
  return { admins: [adminClient({ url, baseUrl: url, options: { agent: false }, getToken })], pods: [] };
}

async function replicasIn(
  installation: Installation,
  program: Program,
  args: Arguments,
  io: CommandIo,
): Promise<Replicas> {
  // Labels alone prove nothing, and the pod will receive a token.
  const pods = (await listPods(installation, program.labels))
    .filter(({ spec }) => spec?.serviceAccountName === program.account)
    .sort((a, b) => rank(a) - rank(b));
  const admins = pods.filter(isRunning).map((pod) => {
    const env = pod.spec?.containers.flatMap((container) => container.env ?? []);
    const port = Number(env?.findLast(({ name }) => name === program.setting)?.value ?? program.port);
    return adminClient({
      url: `pod/${podName(pod)}`,
      baseUrl: "http://localhost",
      options: { agent: new ForwardingAgent(installation, podName(pod), port) },
      getToken: (challenge) => adminToken(args, io, challenge, installation),
    });
  });
  return { admins, installation, pods };
}

/** Orders pods by preference: ready, ready but terminating, unready, and not running. */
function rank(pod: V1Pod): number {
  if (!isRunning(pod)) return 3;
  if (!isReady(pod)) return 2;
  return pod.metadata?.deletionTimestamp === undefined ? 0 : 1;
}
