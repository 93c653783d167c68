import type { TLSParameters } from "@bulrush/sync-client";
import { CertificateAuthority, type Identity } from "@bulrush/testkit";
import type { Env } from "./program.ts";

export const SERVER_NAME = "typha-server";
export const CLIENT_NAME = "typha-client";

export type TlsFiles = Pick<Identity, "caFile" | "certFile" | "keyFile">;

/** Certificates for mutual TLS between Typha and its clients. */
export interface SyncTls {
  readonly authority: CertificateAuthority;
  readonly server: Identity;
  readonly client: Identity;
}

export function issueSyncTls(authorityName?: string): SyncTls {
  const authority = new CertificateAuthority(authorityName, 365);
  const server = authority.issue({ commonName: SERVER_NAME });
  return { authority, server, client: authority.issue({ commonName: CLIENT_NAME }) };
}

export function typhaTlsEnv({ caFile, certFile, keyFile }: TlsFiles): Env {
  return {
    TYPHA_CAFILE: caFile,
    TYPHA_SERVERCERTFILE: certFile,
    TYPHA_SERVERKEYFILE: keyFile,
    TYPHA_CLIENTCN: CLIENT_NAME,
  };
}

export function agentTlsEnv({ caFile, certFile, keyFile }: TlsFiles): Env {
  return {
    FELIX_TYPHACAFILE: caFile,
    FELIX_TYPHACERTFILE: certFile,
    FELIX_TYPHAKEYFILE: keyFile,
    FELIX_TYPHACN: SERVER_NAME,
  };
}

export function clientTlsParameters({ caFile, certFile, keyFile }: TlsFiles): TLSParameters {
  return { caFile, certFile, keyFile, serverCN: SERVER_NAME };
}
