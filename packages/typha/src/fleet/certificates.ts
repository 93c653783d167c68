import { X509Certificate } from "node:crypto";
import type { ReplicaReport } from "@bulrush/proto/admin";
import { type CertificateExpiry, expiryOf } from "../server/client-identity.ts";
import { bundleExpiry, type TlsFiles } from "../server/tls-material.ts";

/** Lists the server certificate, the CA and the client certificate that expires first. */
export function certificateViews(
  files: TlsFiles | undefined,
  clients: readonly CertificateExpiry[],
): ReplicaReport["certificates"] {
  if (files === undefined) return [];
  const byExpiry = (a: CertificateExpiry, b: CertificateExpiry): number => a.expiresAtMs - b.expiresAtMs;
  const roles = [
    ["server", expiryOf(new X509Certificate(files.cert))],
    ["ca", bundleExpiry(files.ca)],
    ["client", clients.toSorted(byExpiry)[0]],
  ] as const;
  return roles.flatMap(([role, expiry]) =>
    expiry === undefined ? [] : { role, subject: expiry.subject, notAfter: new Date(expiry.expiresAtMs).toISOString() },
  );
}
