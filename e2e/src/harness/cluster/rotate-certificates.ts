import { X509Certificate } from "node:crypto";
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import type { TlsFiles } from "../tls.ts";
import { issueClusterTls, replaceTlsFiles } from "./cluster-tls.ts";
import type { ClusterFixture } from "./cluster-fixture.ts";
import type { OperatorView } from "./operator-view.ts";

const HANDSHAKE_TIMEOUT_MS = 30_000;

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

  replaceTlsFiles(live, { [live.client.caFile]: [live.client.caFile, next.client.caFile] });
  await fixture.until("every Typha trusts the new CA", () =>
    view.tlsProblem({ ...next.client, caFile: live.client.caFile }),
  );

  for (const side of ["server", "client"] as const)
    replaceTlsFiles(live, { [live[side].certFile]: [next[side].certFile], [live[side].keyFile]: [next[side].keyFile] });
  const expected = new X509Certificate(readFileSync(next.server.certFile)).fingerprint256;
  await fixture.until("every Typha presents its new certificate", async () => {
    for (const { host, port } of fixture.servers())
      if ((await fetchFingerprint(host, port, live.client)) !== expected)
        return `${host} still presents another certificate`;
    return undefined;
  });

  replaceTlsFiles(live, { [live.client.caFile]: [next.client.caFile] });
  await fixture.until("every Typha rejects the old certificate", async () => {
    const host = await view.findTyphaAccepting(oldClient);
    return host === undefined ? view.tlsProblem(next.client) : `${host} still accepts the old certificate`;
  });
  const after = await view.connections();
  const closed = [...before].filter(([id]) => !after.has(id)).map(([, hostname]) => hostname);
  if (closed.length > 0) throw new Error(`Connections closed during certificate rotation: ${closed.join(", ")}`);
  return before.size;
}

/** Returns the SHA-256 fingerprint of the certificate that a server presents. */
function fetchFingerprint(host: string, port: number, files: TlsFiles): Promise<string> {
  const [ca, cert, key] = [files.caFile, files.certFile, files.keyFile].map((file) => readFileSync(file, "utf8"));
  return new Promise((resolve, reject) => {
    const options = { host, port, ca, cert, key, checkServerIdentity: () => undefined, timeout: HANDSHAKE_TIMEOUT_MS };
    const socket = connect(options, () => {
      resolve(socket.getPeerX509Certificate()?.fingerprint256 ?? "none");
      socket.destroy();
    });
    socket.on("error", reject);
    socket.on("timeout", () => socket.destroy(new Error("TLS handshake timed out")));
  });
}
