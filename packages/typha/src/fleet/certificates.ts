import { X509Certificate } from "node:crypto";
import { memoizeByIdentity } from "@bulrush/base";
import type { ReplicaReport } from "@bulrush/proto/admin";
import { type CertificateExpiry, expiryOf } from "../server/client-identity.ts";
import { bundleExpiry, type TlsFiles } from "../server/tls-material.ts";

/** Cached, because every poll by another replica lists the certificates. */
const expiriesOf = memoizeByIdentity(({ cert, ca }: TlsFiles) => ({
  server: expiryOf(new X509Certificate(cert)),
  ca: bundleExpiry(ca),
}));

/** Lists the server certificate, the CA and the client certificate that expires first. */
export function certificateViews(
  files: TlsFiles | undefined,
  clients: readonly CertificateExpiry[],
): ReplicaReport["certificates"] {
  if (files === undefined) return [];
  const byExpiry = (a: CertificateExpiry, b: CertificateExpiry): number => a.expiresAtMs - b.expiresAtMs;
  const { server, ca } = expiriesOf(files);
  const roles = [
    ["server", server],
    ["ca", ca],
    ["client", clients.toSorted(byExpiry)[0]],
  ] as const;
  return roles.flatMap(([role, expiry]) =>
    expiry === undefined ? [] : { role, subject: expiry.subject, notAfter: new Date(expiry.expiresAtMs).toISOString() },
  );
}
