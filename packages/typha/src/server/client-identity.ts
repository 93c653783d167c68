import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { checkIdentity, identityOf, type IdentityRule, type PeerIdentity } from "@bulrush/proto";

/** Maximum number of cached certificate identities. Agents usually share one certificate, and parsing it is slow. */
const MAX_CACHED_IDENTITIES = 64;
const identities = new Map<string, PeerIdentity>();

/** Returns a certificate's identity from a cache keyed by the full DER encoding, so that keys cannot collide. */
function cachedIdentity(certificate: X509Certificate): PeerIdentity {
  const bytes = certificate.raw.toString("latin1");
  const cached = identities.get(bytes);
  if (cached !== undefined) return cached;
  const identity = identityOf(certificate);
  const [oldest] = identities.keys();
  if (identities.size >= MAX_CACHED_IDENTITIES && oldest !== undefined) identities.delete(oldest);
  identities.set(bytes, identity);
  return identity;
}

/**
 * Checks the client certificate after a TLS handshake. Returns undefined if it is trusted and matches `rule`. Otherwise
 * returns the reason, which both server and client log.
 */
export function clientCertificateProblem(socket: TLSSocket, rule: IdentityRule): string | undefined {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined) return "No client certificate was sent";
  if (!socket.authorized) return describeVerificationError(certificate, String(socket.authorizationError));
  return checkIdentity(cachedIdentity(certificate), rule);
}

function describeVerificationError(certificate: X509Certificate, code: string): string {
  const subject = certificate.subject.replaceAll("\n", ", ");
  switch (code) {
    case "CERT_HAS_EXPIRED":
      return `The client certificate (${subject}) has expired: it was valid until ${certificate.validTo}`;
    case "CERT_NOT_YET_VALID":
      return `The client certificate (${subject}) is not valid before ${certificate.validFrom}`;
    default: {
      const issuer = certificate.issuer.replaceAll("\n", ", ");
      return `The client certificate (${subject}, issued by ${issuer}) does not chain to our CA: ${code}`;
    }
  }
}
