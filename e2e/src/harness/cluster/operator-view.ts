import { type CliResult, runCli } from "@bulrush/ctl/testing";
import type { FaultProxy } from "@bulrush/testkit";
import type { TlsFiles } from "../tls.ts";
import type { ClusterFixture } from "./cluster-fixture.ts";

interface ClientsResponse {
  readonly clients: readonly { readonly hostname: string; readonly connectionId: string }[];
}

/** The fields of Typha's `GET /api/v1/status` response that the scenarios check. */
export interface TyphaStatus {
  readonly connections: { readonly streaming: number };
  readonly balance: { readonly limit: number; readonly reason: string } | null;
}

/** Inspects a cluster with an operator's tools: `bulrushctl` over port forwards, and Typha's admin API. */
export class OperatorView {
  readonly #fixture: ClusterFixture;

  constructor(fixture: ClusterFixture) {
    this.#fixture = fixture;
  }

  /** Runs `bulrushctl` with a port forward to every Typha. */
  async ctl(args: readonly string[]): Promise<CliResult> {
    const forwards: FaultProxy[] = [];
    try {
      for (const typha of this.#fixture.typhas) forwards.push(await this.#fixture.forward(typha));
      return await runCli([...args, ...forwards.flatMap(({ url }) => ["--admin", url])]);
    } finally {
      for (const forward of forwards) forward.close();
    }
  }

  statuses(): Promise<readonly TyphaStatus[]> {
    return this.#queryAll<TyphaStatus>("/api/v1/status");
  }

  /** Returns the client hostnames of all Typhas, keyed by connection ID. */
  async connections(): Promise<ReadonlyMap<string, string>> {
    const responses = await this.#queryAll<ClientsResponse>("/api/v1/clients");
    return new Map(
      responses.flatMap(({ clients }) => clients.map((client) => [client.connectionId, client.hostname] as const)),
    );
  }

  /** Runs `bulrushctl tls-check` against each Typha and returns the output of the first failure, if any. */
  async tlsProblem(files: TlsFiles): Promise<string | undefined> {
    for (const { host, port } of this.#fixture.servers()) {
      const { code, out, err } = await tlsCheck(host, port, files);
      if (code !== 0) return `${host}: ${out}${err}`;
    }
    return undefined;
  }

  /** Returns the address of a Typha that accepts this client certificate, or undefined if all Typhas reject it. */
  async findTyphaAccepting(files: TlsFiles): Promise<string | undefined> {
    for (const { host, port } of this.#fixture.servers())
      if ((await tlsCheck(host, port, files)).code === 0) return host;
    return undefined;
  }

  #queryAll<T>(path: string): Promise<T[]> {
    return Promise.all(this.#fixture.typhas.map((typha) => this.#fixture.queryTypha(typha, path) as Promise<T>));
  }
}

function tlsCheck(host: string, port: number, { caFile, certFile, keyFile }: TlsFiles): Promise<CliResult> {
  const files = ["--ca-file", caFile, "--cert-file", certFile, "--key-file", keyFile, "--cn", "typha-server"];
  return runCli(["tls-check", "--addr", `${host}:${port}`, ...files]);
}
