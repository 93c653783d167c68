import { X509Certificate } from "node:crypto";
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import type { TlsFiles } from "../tls.ts";
import { issueClusterTls, replaceTlsFiles } from "./cluster-tls.ts";
import type { ClusterWorld } from "./cluster-fixture.ts";
import type { OperatorView } from "./operator-view.ts";

const TLS_MS = 30_000;

/**
 * New pairs under a new CA for both sides, by docs/operations.md: both CAs first, then the pairs, then the old CA goes.
 * Every Typha shows and wants the new ones at the end. The number of streams, all of which were there all the while.
 *
 * @throws Error when a stream ended.
 */
export async function rotateCertificates(world: ClusterWorld, view: OperatorView, directory: string): Promise<number> {
  const live = world.tls;
  const next = issueClusterTls(join(directory, "next"));
  const oldClient = {
    caFile: live.client.caFile,
    certFile: join(directory, "old.crt"),
    keyFile: join(directory, "old.key"),
  };
  for (const file of ["certFile", "keyFile"] as const) copyFileSync(live.client[file], oldClient[file]);
  const before = await view.connections();

  replaceTlsFiles(live, { [live.client.caFile]: [live.client.caFile, next.client.caFile] });
  await world.until("every Typha trusts the new CA", () =>
    view.tlsProblem({ ...next.client, caFile: live.client.caFile }),
  );

  for (const side of ["server", "client"] as const)
    replaceTlsFiles(live, { [live[side].certFile]: [next[side].certFile], [live[side].keyFile]: [next[side].keyFile] });
  const wanted = new X509Certificate(readFileSync(next.server.certFile)).fingerprint256;
  await world.until("every Typha presents its new certificate", async () => {
    for (const { host, port } of world.servers())
      if ((await shownBy(host, port, live.client)) !== wanted) return `${host} does not`;
    return undefined;
  });

  replaceTlsFiles(live, { [live.client.caFile]: [next.client.caFile] });
  await world.until("every Typha rejects the old certificate", async () => {
    const host = await view.whoTakes(oldClient);
    return host === undefined ? view.tlsProblem(next.client) : `${host} accepts it`;
  });
  const after = await view.connections();
  const ended = [...before].filter(([id]) => !after.has(id)).map(([, hostname]) => hostname);
  if (ended.length > 0) throw new Error(`Streams that did not stay: ${ended.join(", ")}`);
  return before.size;
}

/** The fingerprint of the certificate that a server shows. */
function shownBy(host: string, port: number, files: TlsFiles): Promise<string> {
  const [ca, cert, key] = [files.caFile, files.certFile, files.keyFile].map((file) => readFileSync(file, "utf8"));
  return new Promise((resolve, reject) => {
    const options = { host, port, ca, cert, key, checkServerIdentity: () => undefined, timeout: TLS_MS };
    const socket = connect(options, () => {
      resolve(socket.getPeerX509Certificate()?.fingerprint256 ?? "none");
      socket.destroy();
    });
    socket.on("error", reject);
    socket.on("timeout", () => socket.destroy(new Error("no answer")));
  });
}
