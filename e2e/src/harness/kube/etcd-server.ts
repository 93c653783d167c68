import { rmSync } from "node:fs";
import { join } from "node:path";
import { CertificateAuthority, freePorts, tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import type { TlsFiles } from "../tls.ts";
import { kubeBinaries } from "./binaries.ts";
import { Daemon } from "./daemon.ts";

export interface EtcdOptions {
  /** Serve TLS and ask each client for a certificate of {@link EtcdServer.tls}'s CA. Default: plain. */
  readonly tls?: boolean;
  /** Users must log in; "root" may do everything. Default: anybody may. */
  readonly rootPassword?: string;
  readonly extraArgs?: readonly string[];
}

/**
 * A real etcd of one member on 127.0.0.1, in a temporary directory. It ends with this process; {@link EtcdServer.stop}
 * also takes the directory away.
 */
export class EtcdServer {
  /** `http://127.0.0.1:PORT` or `https://...`. */
  readonly endpoint: string;
  readonly port: number;
  readonly directory: string;
  /** The CA, and a client's certificate and key, where it serves TLS. */
  readonly tls: TlsFiles | undefined;
  readonly daemon: Daemon;
  readonly #login: readonly string[];

  private constructor(fields: {
    readonly port: number;
    readonly directory: string;
    readonly tls: TlsFiles | undefined;
    readonly daemon: Daemon;
    readonly login: readonly string[];
  }) {
    this.port = fields.port;
    this.endpoint = `${fields.tls === undefined ? "http" : "https"}://127.0.0.1:${fields.port}`;
    this.directory = fields.directory;
    this.tls = fields.tls;
    this.daemon = fields.daemon;
    this.#login = fields.login;
  }

  /** Starts one and waits until it serves (0.1 to 1 s). */
  static async start(options: EtcdOptions = {}): Promise<EtcdServer> {
    const { etcd } = kubeBinaries();
    const directory = tempDirectory();
    const [port = 0, peerPort = 0] = await freePorts(2);
    const files = options.tls === true ? issueTls() : undefined;
    const scheme = files === undefined ? "http" : "https";
    const client = `${scheme}://127.0.0.1:${port}`;
    const peer = `http://127.0.0.1:${peerPort}`;
    const tlsArgs =
      files === undefined
        ? []
        : [
            `--cert-file=${files.server.certFile}`,
            `--key-file=${files.server.keyFile}`,
            `--trusted-ca-file=${files.server.caFile}`,
            "--client-cert-auth",
          ];
    const daemon = await Daemon.start({
      program: etcd,
      args: [
        "--name=e",
        `--data-dir=${join(directory, "data")}`,
        `--listen-client-urls=${client}`,
        `--advertise-client-urls=${client}`,
        `--listen-peer-urls=${peer}`,
        `--initial-advertise-peer-urls=${peer}`,
        `--initial-cluster=e=${peer}`,
        "--unsafe-no-fsync",
        "--log-level=warn",
        ...tlsArgs,
        ...(options.extraArgs ?? []),
      ],
      logFile: join(directory, "etcd.log"),
      isReady: async () => {
        await etcdctl(client, files?.client, [], ["get", "x", "--command-timeout=2s"], { lenient: true });
        return true;
      },
    });
    const make = (login: readonly string[]): EtcdServer =>
      new EtcdServer({ port, directory, tls: files?.client, daemon, login });
    const { rootPassword } = options;
    if (rootPassword === undefined) return make([]);
    const open = make([]);
    await open.ctl("user", "add", `root:${rootPassword}`);
    await open.ctl("user", "grant-role", "root", "root");
    await open.ctl("auth", "enable");
    return make([`--user=root:${rootPassword}`]);
  }

  /** Runs `etcdctl ARGS` against it, as root where users log in. Its standard output. */
  ctl(...args: readonly string[]): Promise<string> {
    return etcdctl(this.endpoint, this.tls, this.#login, args);
  }

  /** Runs `etcdctl txn` with its input: comparisons, an empty line, puts for success, an empty line, for failure. */
  transaction(input: string): Promise<string> {
    return etcdctl(this.endpoint, this.tls, this.#login, ["txn"], { input });
  }

  /** The newest revision. */
  async revision(): Promise<number> {
    const [status] = JSON.parse(await this.ctl("endpoint", "status", "-w", "json")) as {
      Status: { header: { revision: number } };
    }[];
    return status?.Status.header.revision ?? 0;
  }

  /** Forgets everything before a revision, the newest one by default. Returns it. */
  async compact(revision?: number): Promise<number> {
    const at = revision ?? (await this.revision());
    await this.ctl("compact", String(at));
    return at;
  }

  /** Ends it for good. */
  async stop(): Promise<void> {
    await this.daemon.kill();
    rmSync(this.directory, { recursive: true, force: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

function issueTls(): { readonly server: TlsFiles; readonly client: TlsFiles } {
  const ca = new CertificateAuthority("etcd CA");
  return {
    server: ca.issue({ commonName: "etcd", ips: ["127.0.0.1"], dnsNames: ["localhost"] }),
    client: ca.issue({ commonName: "bulrush" }),
  };
}

async function etcdctl(
  endpoint: string,
  tls: TlsFiles | undefined,
  login: readonly string[],
  args: readonly string[],
  options: { readonly input?: string /** "permission denied" counts as an answer. */; readonly lenient?: boolean } = {},
): Promise<string> {
  const tlsArgs = tls === undefined ? [] : [`--cacert=${tls.caFile}`, `--cert=${tls.certFile}`, `--key=${tls.keyFile}`];
  const run = execa({ extendEnv: false, env: {}, input: options.input ?? "", stripFinalNewline: false, reject: false });
  const result = await run`${kubeBinaries().etcdctl} --endpoints=${endpoint} ${tlsArgs} ${login} ${args}`;
  const isTolerated = options.lenient === true && /user name is empty|permission denied/.test(result.stderr);
  if (result.failed && !isTolerated) throw new Error(result.message);
  return result.stdout;
}
