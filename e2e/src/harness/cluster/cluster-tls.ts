import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { CertificateAuthority, type TlsFiles, writeTlsFiles } from "../lab/certificates.ts";
import { CLIENT_NAME, SERVER_NAME } from "../lab/cluster.ts";

/** The certificate files of Typha and the agents. Both use the same CA file. */
export interface ClusterTls {
  readonly server: TlsFiles;
  readonly client: TlsFiles;
}

/** Creates a new CA and both certificates in `directory`, which becomes a symbolic link. */
export async function issueClusterTls(directory: string): Promise<ClusterTls> {
  mkdirSync(dirname(directory), { recursive: true });
  symlinkSync(mkdtempSync(`${directory}-`), directory);
  const ca = await CertificateAuthority.create(`Bulrush lab CA ${basename(directory)}`);
  return {
    server: writeTlsFiles(directory, "typha", ca, await ca.issue({ commonName: SERVER_NAME })),
    client: writeTlsFiles(directory, "agent", ca, await ca.issue({ commonName: CLIENT_NAME })),
  };
}

/**
 * Replaces files atomically by swapping the directory's symbolic link, which is how a mounted Secret changes.
 * `sources` maps each path in `tls` to the files whose concatenation replaces it.
 */
export function replaceTlsFiles(tls: ClusterTls, sources: Readonly<Record<string, readonly string[]>>): void {
  const link = dirname(tls.client.ca);
  const next = mkdtempSync(`${link}-`);
  cpSync(realpathSync(link), next, { recursive: true });
  for (const [path, parts] of Object.entries(sources))
    writeFileSync(join(next, basename(path)), parts.map((part) => readFileSync(part, "utf8")).join("\n"));
  symlinkSync(next, `${link}.new`);
  renameSync(`${link}.new`, link);
}
