import { X509Certificate } from "node:crypto";
import type { ReplicaReport } from "@bulrush/proto/admin";
import { type CertificateExpiry, expiryOf } from "../server/client-identity.ts";
import type { TlsFiles } from "../server/tls-material.ts";

/**
 * Lists the server certificate, the CA and the client certificate that expires first. Of a CA bundle it lists the
 * certificate that expires last, because a bundle keeps the old CA during a rotation.
 */
export function certificateViews(
  files: TlsFiles | undefined,
  clients: readonly CertificateExpiry[],
): ReplicaReport["certificates"] {
  if (files === undefined) return [];
  const bundle = files.ca.toString().match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  const byExpiry = (a: CertificateExpiry, b: CertificateExpiry): number => a.expiresAtMs - b.expiresAtMs;
  const roles = [
    ["server", parse(files.cert)[0]],
    ["ca", bundle.flatMap(parse).sort(byExpiry).at(-1)],
    ["client", clients.toSorted(byExpiry)[0]],
  ] as const;
  return roles.flatMap(([role, expiry]) =>
    expiry === undefined ? [] : { role, subject: expiry.subject, notAfter: new Date(expiry.expiresAtMs).toISOString() },
  );
}

function parse(pem: Buffer | string): CertificateExpiry[] {
  try {
    return [expiryOf(new X509Certificate(pem))];
  } catch {
    // Only the first certificate of a bundle is validated when it is loaded.
    return [];
  }
}
