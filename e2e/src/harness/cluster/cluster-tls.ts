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
import { issueSyncTls, type TlsFiles } from "../tls.ts";

/** The certificate files of Typha and the agents. Both use the same CA file. */
export interface ClusterTls {
  readonly server: TlsFiles;
  readonly client: TlsFiles;
}

/** Creates a CA, Typha's certificate and the agents' certificate. `directory` becomes a symbolic link to the files. */
export function issueClusterTls(directory: string): ClusterTls {
  mkdirSync(dirname(directory), { recursive: true });
  const { authority, server, client } = issueSyncTls(`Bulrush lab CA ${basename(directory)}`);
  symlinkSync(authority.directory, directory);
  const linked = ({ caFile, certFile, keyFile }: TlsFiles): TlsFiles => ({
    caFile: join(directory, basename(caFile)),
    certFile: join(directory, basename(certFile)),
    keyFile: join(directory, basename(keyFile)),
  });
  return { server: linked(server), client: linked(client) };
}

/**
 * Replaces files atomically by swapping the directory's symbolic link, which is how a mounted Secret changes.
 * `sources` maps each path in `tls` to the files whose concatenation replaces it.
 */
export function replaceTlsFiles(tls: ClusterTls, sources: Readonly<Record<string, readonly string[]>>): void {
  const link = dirname(tls.client.caFile);
  const next = mkdtempSync(`${link}-`);
  cpSync(realpathSync(link), next, { recursive: true });
  for (const [path, parts] of Object.entries(sources))
    writeFileSync(join(next, basename(path)), parts.map((part) => readFileSync(part, "utf8")).join("\n"));
  symlinkSync(next, `${link}.new`);
  renameSync(`${link}.new`, link);
}
