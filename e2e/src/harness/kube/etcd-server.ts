import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { CertificateAuthority, freePorts, tempDirectory } from "@bulrush/testkit";
import { execa } from "execa";
import type { TlsFiles } from "../tls.ts";
import { kubeBinaries } from "./binaries.ts";
import { Daemon } from "./daemon.ts";
import { raiseRevision } from "./long-revisions.ts";

export interface EtcdOptions {
  /** Serves TLS and requires client certificates from the CA in {@link EtcdServer.tls}. Plaintext by default. */
  readonly tls?: boolean;
  /** Enables authentication, with this password for the `root` user. Authentication is off by default. */
  readonly rootPassword?: string;
  readonly extraArgs?: readonly string[];
}

/**
 * A real single-member etcd on 127.0.0.1 with a temporary data directory, and revisions of 19 digits. It is killed when this process exits; {@link
 * EtcdServer.stop} also removes the directory.
 */
export class EtcdServer {
  /** Client URL: `http://127.0.0.1:PORT`, or `https://...` with TLS. */
  readonly endpoint: string;
  readonly port: number;
  readonly directory: string;
  /** The CA, client certificate and client key files. Undefined without TLS. */
  readonly tls: TlsFiles | undefined;
  readonly daemon: Daemon;
  readonly #authArgs: readonly string[];

  private constructor(fields: {
    readonly port: number;
    readonly directory: string;
    readonly tls: TlsFiles | undefined;
    readonly daemon: Daemon;
    readonly authArgs: readonly string[];
  }) {
    this.port = fields.port;
    this.endpoint = `${fields.tls === undefined ? "http" : "https"}://127.0.0.1:${fields.port}`;
    this.directory = fields.directory;
    this.tls = fields.tls;
    this.daemon = fields.daemon;
    this.#authArgs = fields.authArgs;
  }

  /** Starts etcd and waits until it serves requests (0.1 to 1 s). */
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
        await etcdctl(client, files?.client, [], ["get", "x", "--command-timeout=2s"], { ignoreAuthErrors: true });
        return true;
      },
    });
    const createServer = (authArgs: readonly string[]): EtcdServer =>
      new EtcdServer({ port, directory, tls: files?.client, daemon, authArgs });
    const anonymous = createServer([]);
    await anonymous.#raiseRevision();
    const { rootPassword } = options;
    if (rootPassword === undefined) return anonymous;
    await anonymous.ctl("user", "add", `root:${rootPassword}`);
    await anonymous.ctl("user", "grant-role", "root", "root");
    await anonymous.ctl("auth", "enable");
    return createServer([`--user=root:${rootPassword}`]);
  }

  /** Runs `etcdctl ARGS`, as `root` if authentication is enabled, and returns its standard output. */
  ctl(...args: readonly string[]): Promise<string> {
    return etcdctl(this.endpoint, this.tls, this.#authArgs, args);
  }

  /** Runs `etcdctl txn`. `input` has comparisons, success requests and failure requests, separated by blank lines. */
  transaction(input: string): Promise<string> {
    return etcdctl(this.endpoint, this.tls, this.#authArgs, ["txn"], { input });
  }

  /** Returns etcd's current revision. */
  async revision(): Promise<bigint> {
    const status = await this.ctl("endpoint", "status", "-w", "fields");
    return BigInt(/^"Revision" : (\d+)$/m.exec(status)?.[1] ?? 0);
  }

  /** Compacts etcd's history up to `revision` (by default the current revision) and returns that revision. */
  async compact(revision?: bigint): Promise<bigint> {
    const target = revision ?? (await this.revision());
    await this.ctl("compact", String(target));
    return target;
  }

  /** Copies the data directory and returns the path of the copy. */
  backUp(): string {
    const backup = tempDirectory();
    this.daemon.pause();
    cpSync(join(this.directory, "data"), backup, { recursive: true });
    this.daemon.resume();
    return backup;
  }

  /** Restarts etcd with the data of `backup`, or without data. The address and cluster ID stay the same. */
  async restore(backup: string | undefined): Promise<void> {
    const data = join(this.directory, "data");
    await this.daemon.kill();
    rmSync(data, { recursive: true });
    if (backup !== undefined) cpSync(backup, data, { recursive: true });
    await this.daemon.restart();
    if (backup === undefined) await this.#raiseRevision();
  }

  #raiseRevision(): Promise<void> {
    return raiseRevision({
      dataDirectory: join(this.directory, "data"),
      etcdctl: (...args) => this.ctl(...args),
      stop: () => this.daemon.kill(),
      start: () => this.daemon.restart(),
    });
  }

  /** Kills etcd and deletes its data. */
  async stop(): Promise<void> {
    await this.daemon.kill();
    rmSync(this.directory, { recursive: true, force: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

function issueTls(): { readonly server: TlsFiles; readonly client: TlsFiles } {
  const ca = CertificateAuthority.intermediate("etcd CA");
  return {
    server: ca.issue({ commonName: "etcd", ips: ["127.0.0.1"], dnsNames: ["localhost"] }),
    client: ca.issue({ commonName: "bulrush" }),
  };
}

async function etcdctl(
  endpoint: string,
  tls: TlsFiles | undefined,
  authArgs: readonly string[],
  args: readonly string[],
  options: { readonly input?: string; readonly ignoreAuthErrors?: boolean } = {},
): Promise<string> {
  const tlsArgs = tls === undefined ? [] : [`--cacert=${tls.caFile}`, `--cert=${tls.certFile}`, `--key=${tls.keyFile}`];
  const run = execa({ extendEnv: false, env: {}, input: options.input ?? "", stripFinalNewline: false, reject: false });
  const result = await run`${kubeBinaries().etcdctl} --endpoints=${endpoint} ${tlsArgs} ${authArgs} ${args}`;
  const isTolerated = options.ignoreAuthErrors === true && /user name is empty|permission denied/.test(result.stderr);
  if (result.failed && !isTolerated) throw new Error(result.message);
  return result.stdout;
}
