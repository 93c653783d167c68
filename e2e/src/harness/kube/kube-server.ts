import { rmSync } from "node:fs";
import { join } from "node:path";
import { CertificateAuthority, freePorts, tempDirectory } from "@bulrush/testkit";
import { kubeBinaries } from "./binaries.ts";
import { Daemon } from "./daemon.ts";
import { type EtcdOptions, EtcdServer } from "./etcd-server.ts";
import { KubeAdmin } from "./kube-admin.ts";
import { ADMIN_TOKEN, type KubeFiles, writeKubeconfig, writeKubeFiles } from "./kube-files.ts";

export interface KubeOptions {
  /**
   * Plural names of resources whose watch cache is disabled (`pods`, `networkpolicies.crd.projectcalico.org`). After
   * {@link EtcdServer.compact}, their watches, continued lists and exact-revision lists return 410.
   */
  readonly uncached?: readonly string[];
  /** The path of another kube-apiserver than the newest. */
  readonly program?: string;
  /** The issuer of ServiceAccount tokens. The server publishes its signing keys only for an HTTPS URL, the default. */
  readonly issuer?: string;
  readonly extraArgs?: readonly string[];
  readonly etcd?: Pick<EtcdOptions, "extraArgs">;
}

/**
 * A real kube-apiserver and its etcd on 127.0.0.1, without controllers, kubelet or scheduler. It needs about 4 s to
 * start and 350 MB, so use one server per suite and one namespace per test. To inject faults:
 *
 *     apiserver.kill() / restart() / pause() / resume()   the API server keeps its port
 *     etcd.daemon.kill() / restart() / ...                etcd keeps its data
 *     etcd.compact()                                      causes 410 Gone; see KubeOptions
 */
export class KubeServer {
  readonly url: string;
  readonly port: number;
  readonly directory: string;
  readonly files: KubeFiles;
  /** Path of the administrator's kubeconfig. */
  readonly kubeconfig: string;
  readonly admin: KubeAdmin;
  readonly etcd: EtcdServer;
  readonly apiserver: Daemon;

  private constructor(
    fields: Pick<KubeServer, "port" | "directory" | "files" | "kubeconfig" | "admin" | "etcd" | "apiserver">,
  ) {
    this.port = fields.port;
    this.url = `https://127.0.0.1:${fields.port}`;
    this.directory = fields.directory;
    this.files = fields.files;
    this.kubeconfig = fields.kubeconfig;
    this.admin = fields.admin;
    this.etcd = fields.etcd;
    this.apiserver = fields.apiserver;
  }

  /** Starts etcd and the API server, and waits until the API server is ready. */
  static async start(options: KubeOptions = {}): Promise<KubeServer> {
    const program = options.program ?? kubeBinaries()["kube-apiserver"];
    const directory = tempDirectory();
    const files = writeKubeFiles(directory, CertificateAuthority.intermediate("kubernetes"));
    const etcd = await EtcdServer.start(options.etcd);
    const [port = 0] = await freePorts(1);
    const url = `https://127.0.0.1:${port}`;
    const admin = new KubeAdmin({ url, caPem: files.caPem, token: ADMIN_TOKEN });
    let apiserver: Daemon;
    try {
      apiserver = await Daemon.start({
        program,
        args: apiserverArgs({ port, files, etcd }, options),
        env: { HOME: directory },
        logFile: join(directory, "kube-apiserver.log"),
        isReady: async () => (await admin.request("GET", "/readyz")).status === 200,
      });
    } catch (error) {
      await etcd.stop();
      throw error;
    }
    const kubeconfig = join(directory, "kubeconfig");
    writeKubeconfig(kubeconfig, url, files.caPem, ADMIN_TOKEN);
    return new KubeServer({ port, directory, files, kubeconfig, admin, etcd, apiserver });
  }

  /** Kills and restarts the API server. */
  restart(): Promise<void> {
    return this.apiserver.restart();
  }

  /** Returns an API client that authenticates with `token`. The caller closes it. */
  clientFor(token: string): KubeAdmin {
    return new KubeAdmin({ url: this.url, caPem: this.files.caPem, token });
  }

  /** Writes a kubeconfig that authenticates with `token`, and returns its path. */
  kubeconfigFor(name: string, token: string): string {
    const file = join(this.directory, `${name}.kubeconfig`);
    writeKubeconfig(file, this.url, this.files.caPem, token);
    return file;
  }

  /** Kills the API server and etcd, and deletes their files. */
  async stop(): Promise<void> {
    this.admin.close();
    await this.apiserver.kill();
    await this.etcd.stop();
    rmSync(this.directory, { recursive: true, force: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

function apiserverArgs(
  { port, files, etcd }: Pick<KubeServer, "port" | "files" | "etcd">,
  options: KubeOptions,
): readonly string[] {
  const uncached = (options.uncached ?? []).map((plural) => `${plural}#0`);
  return [
    `--etcd-servers=${etcd.endpoint}`,
    "--bind-address=127.0.0.1",
    `--secure-port=${port}`,
    "--advertise-address=127.0.0.1",
    `--tls-cert-file=${files.server.certFile}`,
    `--tls-private-key-file=${files.server.keyFile}`,
    `--client-ca-file=${files.server.caFile}`,
    `--token-auth-file=${files.tokens}`,
    `--service-account-issuer=${options.issuer ?? "https://kubernetes.default.svc"}`,
    `--service-account-key-file=${files.serviceAccountPublicKey}`,
    `--service-account-signing-key-file=${files.serviceAccountKey}`,
    "--service-cluster-ip-range=10.96.0.0/16",
    "--authorization-mode=RBAC",
    "--endpoint-reconciler-type=none",
    "--allow-privileged=true",
    "--profiling=false",
    "--enable-priority-and-fairness=false",
    "--disable-admission-plugins=ServiceAccount,TaintNodesByCondition",
    ...(uncached.length > 0 ? [`--watch-cache-sizes=${uncached.join(",")}`] : []),
    ...(options.extraArgs ?? []),
  ];
}
