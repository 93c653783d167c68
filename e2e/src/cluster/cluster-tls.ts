import { mkdirSync } from "node:fs";
import { basename } from "node:path";
import { CertificateAuthority, type TlsFiles, writeTlsFiles } from "../lab/certificates.ts";
import { CLIENT_NAME, SERVER_NAME } from "../lab/cluster.ts";

/** The certificate files of Typha and the agents. Both use the same CA file. */
export interface ClusterTls {
  readonly server: TlsFiles;
  readonly client: TlsFiles;
}

/** Creates a new CA and both certificates in `directory`. */
export async function issueClusterTls(directory: string): Promise<ClusterTls> {
  mkdirSync(directory, { recursive: true });
  const ca = await CertificateAuthority.create(`Bulrush lab CA ${basename(directory)}`);
  return {
    server: writeTlsFiles(directory, "typha", ca, await ca.issue({ commonName: SERVER_NAME })),
    client: writeTlsFiles(directory, "agent", ca, await ca.issue({ commonName: CLIENT_NAME })),
  };
}
