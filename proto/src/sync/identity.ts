import type { X509Certificate } from "node:crypto";
import { assert } from "@bulrush/base";

/** The identity that a peer's certificate must have, in addition to a valid chain. At least one field is set. */
export interface IdentityRule {
  readonly commonName?: string;
  readonly uri?: string;
}

/** The identity that a peer's certificate claims. */
export interface PeerIdentity {
  /** The subject's common name, or undefined unless the subject has exactly one. */
  readonly commonName: string | undefined;
  /** The URIs among the subject alternative names. */
  readonly uris: readonly string[];
}

/** Matches successive entries of Node's subject alternative names, `DNS:a, URI:b`. Ambiguous values are JSON-quoted. */
const ALT_NAME = /([^:,"]+):("(?:[^"\\]|\\.)*"|[^",]*)(?:, |$)/gy;

/** Extracts the identity from a certificate. The TLS layer verifies the chain and the validity period. */
export function identityOf(certificate: X509Certificate): PeerIdentity {
  const commonName: unknown = certificate.toLegacyObject().subject.CN;
  return {
    commonName: typeof commonName === "string" ? commonName : undefined,
    uris: [...(certificate.subjectAltName ?? "").matchAll(ALT_NAME)]
      .filter(([, kind]) => kind === "URI")
      .map(([, , value = ""]) => (value.startsWith('"') ? (JSON.parse(value) as string) : value)),
  };
}

/**
 * Checks that a peer has the required common name or URI SAN, by exact match. If the rule sets both, either is
 * sufficient. Host names are not checked. Returns a description of the mismatch, or undefined on success.
 */
export function checkIdentity(identity: PeerIdentity, rule: IdentityRule): string | undefined {
  assert(rule.commonName !== undefined || rule.uri !== undefined, "An identity rule must specify a common name or URI");
  if (rule.commonName !== undefined && identity.commonName === rule.commonName) return undefined;
  if (rule.uri !== undefined && identity.uris.includes(rule.uri)) return undefined;
  const name = identity.commonName === undefined ? "no common name" : `common name ${quote(identity.commonName)}`;
  const uris = identity.uris.length === 0 ? "no URI" : `URI ${identity.uris.map(quote).join(", ")}`;
  if (rule.uri === undefined) return `Certificate has ${name}, expected ${quote(rule.commonName)}`;
  if (rule.commonName === undefined) return `Certificate has ${uris}, expected ${quote(rule.uri)}`;
  return `Certificate has ${name} and ${uris}, expected common name ${quote(rule.commonName)} or URI ${quote(rule.uri)}`;
}

function quote(text: string | undefined): string {
  return JSON.stringify(text);
}
