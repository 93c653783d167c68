import { X509Certificate } from "node:crypto";
import { copyFileSync, readFileSync } from "node:fs";
import { get } from "node:https";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import type { TlsFiles } from "../tls.ts";
import { issueClusterTls, replaceTlsFiles } from "./cluster-tls.ts";
import type { ClusterFixture } from "./cluster-fixture.ts";
import type { OperatorView } from "./operator-view.ts";

const PROBE_TIMEOUT_MS = 30_000;

/**
 * Rotates the CA and the server and client certificates by the documented procedure: trust both CAs, replace the key
 * pairs, then remove the old CA. Waits for every Typha to reload after each step.
 *
 * @returns The number of sync connections, all of which stayed open.
 * @throws Error if a connection closed during the rotation.
 */
export async function rotateCertificates(
  fixture: ClusterFixture,
  view: OperatorView,
  directory: string,
): Promise<number> {
  const live = fixture.tls;
  const next = issueClusterTls(join(directory, "next"));
  const oldClient = {
    caFile: live.client.caFile,
    certFile: join(directory, "old.crt"),
    keyFile: join(directory, "old.key"),
  };
  for (const file of ["certFile", "keyFile"] as const) copyFileSync(live.client[file], oldClient[file]);
  const before = await view.connections();
  /** Waits until `isDone` accepts every Typha's answer to a client with these files. */
  const untilEveryTypha = (what: string, files: TlsFiles, isDone: (answer: Answer) => boolean) =>
    fixture.until(`every Typha ${what}`, async () => {
      for (const { host, port } of fixture.servers()) {
        const answer = await probe(host, port, files);
        if (!isDone(answer)) return `${host} answers ${JSON.stringify(answer)}`;
      }
      return undefined;
    });

  replaceTlsFiles(live, { [live.client.caFile]: [live.client.caFile, next.client.caFile] });
  await untilEveryTypha("trusts the new CA", { ...next.client, caFile: live.client.caFile }, (a) => a.isAccepted);

  for (const side of ["server", "client"] as const)
    replaceTlsFiles(live, { [live[side].certFile]: [next[side].certFile], [live[side].keyFile]: [next[side].keyFile] });
  const expected = new X509Certificate(readFileSync(next.server.certFile)).fingerprint256;
  await untilEveryTypha("presents its new certificate", live.client, (a) => a.fingerprint === expected);

  replaceTlsFiles(live, { [live.client.caFile]: [next.client.caFile] });
  await untilEveryTypha("rejects the old certificate", oldClient, (a) => !a.isAccepted);
  await untilEveryTypha("accepts the new certificate", next.client, (a) => a.isAccepted);
  const after = await view.connections();
  const closed = [...before].filter(([id]) => !after.has(id)).map(([, hostname]) => hostname);
  if (closed.length > 0) throw new Error(`Connections closed during certificate rotation: ${closed.join(", ")}`);
  return before.size;
}

interface Answer {
  /** The SHA-256 fingerprint of the server's certificate. */
  readonly fingerprint: string | undefined;
  /** Whether the server accepts the client's certificate. */
  readonly isAccepted: boolean;
}

/** Requests `/v1/load`, which checks the certificate like a sync connection, but adds no stream to rebalance. */
function probe(host: string, port: number, files: TlsFiles): Promise<Answer> {
  const [ca, cert, key] = [files.caFile, files.certFile, files.keyFile].map((file) => readFileSync(file, "utf8"));
  const tls = { ca, cert, key, checkServerIdentity: () => undefined };
  return new Promise((resolve, reject) => {
    const signal = AbortSignal.timeout(PROBE_TIMEOUT_MS);
    get({ host, port, path: "/v1/load", agent: false, signal, ...tls }, (response) => {
      const fingerprint = (response.socket as TLSSocket).getPeerX509Certificate()?.fingerprint256;
      resolve({ fingerprint, isAccepted: response.resume().statusCode !== 403 });
    }).on("error", reject);
  });
}
