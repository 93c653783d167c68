import { type CliResult, runCli } from "@bulrush/ctl/testing";
import type { FaultProxy } from "@bulrush/testkit";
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

  #queryAll<T>(path: string): Promise<T[]> {
    return Promise.all(this.#fixture.typhas.map((typha) => this.#fixture.queryTypha(typha, path) as Promise<T>));
  }
}
