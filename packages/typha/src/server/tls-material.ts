import { constants, createPrivateKey, X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { messageOf } from "@bulrush/base";
import { splitCertificates, type TlsContextOptions } from "@bulrush/base/tls";
import { identityOf, type IdentityRule } from "@bulrush/proto";
import { TyphaError } from "../errors.ts";
import { type CertificateExpiry, expiryOf } from "./client-identity.ts";

/** Mutual TLS configuration: the paths of the PEM files and the required client identity. */
export interface SyncTlsSettings {
  readonly keyFile: string;
  readonly certFile: string;
  /** CA bundle that client certificates must chain to. */
  readonly caFile: string;
  readonly clientRule: IdentityRule;
}

/** Contents of the key, certificate and CA files. */
export interface TlsFiles {
  readonly key: Buffer;
  readonly cert: Buffer;
  readonly ca: Buffer;
}

/** A validated key, certificate and CA bundle. */
export interface TlsMaterial extends TlsFiles {
  /** Expiry of the server certificate in Unix milliseconds. */
  readonly expiresAtMs: number;
  /** Expiry of the CA certificate that lasts longest, in Unix milliseconds. */
  readonly caExpiresAtMs: number;
  /**
   * Identity required of other replicas: this certificate's common name or first URI SAN. Undefined if it has neither.
   */
  readonly replicaRule: IdentityRule | undefined;
}

/**
 * Reads and validates the TLS files. The validity period is not checked, because there is no certificate to fall back
 * to.
 *
 * @throws TyphaError TYPHA_TLS_FILE if a file is unreadable or invalid.
 */
export function readTlsMaterial(settings: SyncTlsSettings): TlsMaterial {
  return checkTlsFiles(settings, readTlsFiles(settings));
}

/** Reads the TLS files without validating them. Throws TYPHA_TLS_FILE if a file is unreadable. */
export function readTlsFiles({ keyFile, certFile, caFile }: SyncTlsSettings): TlsFiles {
  const read = (file: string): Buffer => {
    try {
      return readFileSync(file);
    } catch (cause) {
      throw fileError(file, `Cannot read ${file}: ${messageOf(cause)}`, cause);
    }
  };
  return { key: read(keyFile), cert: read(certFile), ca: read(caFile) };
}

export function sameTlsFiles(a: TlsFiles, b: TlsFiles): boolean {
  return a.key.equals(b.key) && a.cert.equals(b.cert) && a.ca.equals(b.ca);
}

/**
 * Checks that the TLS files parse and that the key matches the certificate. If `nowMs` (Unix time) is given, also
 * checks the certificate's validity period.
 *
 * @throws TyphaError TYPHA_TLS_FILE if a check fails.
 */
export function checkTlsFiles(settings: SyncTlsSettings, files: TlsFiles, nowMs?: number): TlsMaterial {
  const { keyFile, certFile, caFile } = settings;
  const { key, cert, ca } = files;
  const certificate = parse(certFile, () => new X509Certificate(cert));
  parse(caFile, () => new X509Certificate(ca));
  const privateKey = parse(keyFile, () => createPrivateKey(key));
  if (!certificate.checkPrivateKey(privateKey))
    throw fileError(keyFile, `The key in ${keyFile} does not match the certificate in ${certFile}`);
  const expiresAtMs = Date.parse(certificate.validTo);
  if (nowMs !== undefined && nowMs >= expiresAtMs)
    throw fileError(certFile, `The certificate in ${certFile} expired at ${certificate.validTo}`);
  if (nowMs !== undefined && nowMs < Date.parse(certificate.validFrom))
    throw fileError(certFile, `The certificate in ${certFile} is not valid before ${certificate.validFrom}`);
  const caExpiresAtMs = bundleExpiry(ca)?.expiresAtMs ?? Infinity;
  return { key, cert, ca, expiresAtMs, caExpiresAtMs, replicaRule: replicaRuleOf(certificate) };
}

/** Returns which certificate has expired at Unix time `nowMs`, so that no client can connect, or undefined if none has. */
export function expiryProblem({ expiresAtMs, caExpiresAtMs }: TlsMaterial, nowMs: number): string | undefined {
  const firstMs = Math.min(expiresAtMs, caExpiresAtMs);
  if (nowMs < firstMs) return undefined;
  const role = firstMs === expiresAtMs ? "server" : "CA";
  return `The ${role} certificate expired at ${new Date(firstMs).toISOString()}; renew it`;
}

/** Returns the certificate of a CA bundle that expires last, because a bundle keeps the old CA during a rotation. */
export function bundleExpiry(bundle: Buffer): CertificateExpiry | undefined {
  const expiries = splitCertificates(bundle).flatMap((pem) => {
    try {
      return expiryOf(new X509Certificate(pem));
    } catch {
      // Only the first certificate of a bundle is validated when it is loaded.
      return [];
    }
  });
  return expiries.sort((a, b) => a.expiresAtMs - b.expiresAtMs).at(-1);
}

function fileError(file: string, message: string, cause?: unknown): TyphaError {
  return new TyphaError(message, { code: "TYPHA_TLS_FILE", cause, data: { file } });
}

function replicaRuleOf(certificate: X509Certificate): IdentityRule | undefined {
  const { commonName, uris } = identityOf(certificate);
  const [uri] = uris;
  if (commonName === undefined && uri === undefined) return undefined;
  return { ...(commonName !== undefined && { commonName }), ...(uri !== undefined && { uri }) };
}

/**
 * Returns the options of the sync port's TLS context.
 *
 * AES-128 is preferred for speed. Session tickets are disabled because they need an extra write and key management, and
 * a resumed session would skip certificate verification.
 */
export function serverContextOptions(material: TlsMaterial): TlsContextOptions {
  return {
    key: material.key,
    cert: material.cert,
    ca: material.ca,
    ciphers: [
      "TLS_AES_128_GCM_SHA256",
      "TLS_AES_256_GCM_SHA384",
      "TLS_CHACHA20_POLY1305_SHA256",
      "ECDHE-ECDSA-AES128-GCM-SHA256",
      "ECDHE-RSA-AES128-GCM-SHA256",
      "ECDHE-ECDSA-AES256-GCM-SHA384",
      "ECDHE-RSA-AES256-GCM-SHA384",
    ].join(":"),
    secureOptions: constants.SSL_OP_NO_TICKET,
  };
}

function parse<T>(file: string, read: () => T): T {
  try {
    return read();
  } catch (cause) {
    throw fileError(file, `${file} is not a valid PEM file: ${messageOf(cause)}`, cause);
  }
}
