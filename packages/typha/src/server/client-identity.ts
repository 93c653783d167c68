import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { putRecent } from "@bulrush/base";
import { describeCertificateError } from "@bulrush/base/tls";
import { checkIdentity, identityOf, type IdentityRule, type PeerIdentity } from "@bulrush/proto";

/** Maximum number of cached certificate identities. Agents usually share one certificate, and parsing it is slow. */
const MAX_CACHED_IDENTITIES = 64;
const identities = new Map<string, PeerIdentity & CertificateExpiry>();

/** Returns a certificate's identity from a cache keyed by the full DER encoding, so that keys cannot collide. */
function cachedIdentity(certificate: X509Certificate): PeerIdentity & CertificateExpiry {
  const bytes = certificate.raw.toString("latin1");
  const cached = identities.get(bytes);
  if (cached !== undefined) return cached;
  const identity = { ...identityOf(certificate), ...expiryOf(certificate) };
  putRecent(identities, bytes, identity, MAX_CACHED_IDENTITIES);
  return identity;
}

/** Returns the expiry of a trusted client certificate. */
export function clientCertificateExpiry(socket: TLSSocket): CertificateExpiry | undefined {
  const certificate = socket.authorized ? socket.getPeerX509Certificate() : undefined;
  return certificate && cachedIdentity(certificate);
}

/**
 * Checks the client certificate after a TLS handshake. Returns undefined if it is trusted and matches `rule`. Otherwise
 * returns the reason, which both server and client log.
 */
export function clientCertificateProblem(socket: TLSSocket, rule: IdentityRule): string | undefined {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return "No client certificate was sent";
  if (!socket.authorized) return describeCertificateError("client", certificate, String(socket.authorizationError));
  return checkIdentity(cachedIdentity(certificate), rule);
}

/** A certificate's subject on one line, and the end of its validity in Unix milliseconds. */
export interface CertificateExpiry {
  readonly subject: string;
  readonly expiresAtMs: number;
}

export function expiryOf({ subject, validTo }: X509Certificate): CertificateExpiry {
  // Node.js returns undefined for an empty subject.
  return { subject: (subject as string | undefined)?.replaceAll("\n", ", ") ?? "", expiresAtMs: Date.parse(validTo) };
}
