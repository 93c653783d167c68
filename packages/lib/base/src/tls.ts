/**
 * The certificates that users bring were made for programs in Go, which trusts every certificate in a CA file. By
 * default, OpenSSL trusts only a chain that ends in a self-signed one, and Node.js ignores the system's trust store.
 * Every TLS client and server gets its context from this module, so that all of them follow Go.
 */
import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import {
  createSecureContext,
  getCACertificates,
  type SecureContext,
  type SecureContextOptions,
  type Server,
  TLSSocket,
} from "node:tls";

/** PEM material and cipher settings. */
export interface TlsContextOptions
  extends Pick<SecureContextOptions, "cert" | "key" | "ciphers" | "secureOptions" | "sessionIdContext"> {
  /** The contents of a CA file. If undefined, the system's and Node.js's CAs are trusted. An empty file trusts none. */
  readonly ca?: string | Buffer | undefined;
}

/** Splits a bundle into its certificates. Other text is ignored. */
export function splitCertificates(bundle: string | Buffer): string[] {
  return bundle.toString().match(/-----BEGIN ((?:TRUSTED )?CERTIFICATE)-----[^-]+-----END \1-----/g) ?? [];
}

/** Returns a context for TLS 1.2 or later. @throws Error from OpenSSL if the certificate or key is invalid. */
export function createTlsContext({ ca, ...options }: TlsContextOptions): SecureContext {
  // OpenSSL stops reading a bundle at its first malformed certificate, so each is passed separately.
  const trusted =
    ca === undefined ? [...getCACertificates("default"), ...getCACertificates("system")] : splitCertificates(ca);
  return createSecureContext({
    ...options,
    ca: trusted,
    allowPartialTrustChain: true,
    minVersion: "TLSv1.2",
    honorCipherOrder: true,
  });
}

/** Sets the context of a server's next connections. Without `ca`, it trusts no client. Throws like `createTlsContext`. */
export function setServerTlsContext(server: Server, options: TlsContextOptions): void {
  // OpenSSL resumes a session that has a client certificate only if the context has an ID.
  const context = createTlsContext({ ...options, ca: options.ca ?? "", sessionIdContext: "bulrush" });
  // A server accepts no ready-made context, and its `setSecureContext` drops `allowPartialTrustChain`.
  Object.assign(server, { _sharedCreds: context });
}

const NOT_TRUSTED = "does not chain to a trusted CA";

/** What each of OpenSSL's verification errors (X509_V_ERR_*) says about a peer's certificate. */
const PROBLEMS: Readonly<Record<string, string>> = {
  UNABLE_TO_GET_ISSUER_CERT: NOT_TRUSTED,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: NOT_TRUSTED,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: NOT_TRUSTED,
  SELF_SIGNED_CERT_IN_CHAIN: NOT_TRUSTED,
  CERT_UNTRUSTED: NOT_TRUSTED,
  CERT_REJECTED: NOT_TRUSTED,
  DEPTH_ZERO_SELF_SIGNED_CERT:
    "is self-signed and not in the CA file, or has its CA's subject and no authority key ID. In the second case, reissue it with another subject",
  CERT_SIGNATURE_FAILURE:
    "was not signed by the first trusted CA of that name. If the CA file has two with one name, put its issuer first, or reissue it with an authority key ID",
  INVALID_PURPOSE:
    "or one of its CAs may not be used in this role. Check their extendedKeyUsage, keyUsage and nsCertType",
  INVALID_CA: "has an issuer whose basicConstraints or keyUsage do not allow it to sign certificates",
  PATH_LENGTH_EXCEEDED: "has a longer chain than the basicConstraints of one of its CAs allow",
  CERT_CHAIN_TOO_LONG: "has a chain that is too long",
  CERT_REVOKED: "has been revoked",
  CERT_HAS_EXPIRED: "or one of its CAs has expired",
  CERT_NOT_YET_VALID: "or one of its CAs is not valid yet. Check this host's clock",
  // Node.js has no other code for the errors of OpenSSL's security level.
  UNSPECIFIED:
    "or one of its CAs is too weak, or violates a constraint. RSA keys need 2,048 bits, and signatures SHA-256",
};

/** Returns whether an error code of a TLS socket means that the peer's chain failed verification. */
export function isCertificateError(code: string): boolean {
  return Object.hasOwn(PROBLEMS, code);
}

/** Says what is wrong with a peer's certificate, given the code of the verification error. */
export function describeCertificateError(
  role: "client" | "server",
  certificate: X509Certificate,
  code: string,
): string {
  const { subject, issuer, validFrom, validTo } = certificate;
  const isAboutTime = code === "CERT_HAS_EXPIRED" || code === "CERT_NOT_YET_VALID";
  const validity = isAboutTime ? `, valid from ${validFrom} until ${validTo}` : "";
  const name = `${oneLine(subject)}, issued by ${oneLine(issuer)}${validity}`;
  return `The ${role} certificate (${name}) ${PROBLEMS[code] ?? "is not accepted"} (${code})`;
}

const explained = new WeakSet<Socket>();

/**
 * Makes a client socket's verification error name the server's certificate and its fault. Node.js's own message names
 * neither, and advises a flag that users of our programs cannot pass. Call it before the handshake ends. It
 * ignores a socket without TLS, and one that it has already seen.
 */
export function explainCertificateError(socket: Socket): void {
  if (!(socket instanceof TLSSocket) || explained.has(socket)) return;
  explained.add(socket);
  // The socket has forgotten the certificate by the time it emits the error.
  let der: Buffer | undefined;
  socket.prependOnceListener("secure", () => {
    der = socket.getPeerCertificate().raw;
  });
  socket.prependOnceListener("error", (error: NodeJS.ErrnoException) => {
    const { code = "" } = error;
    if (der === undefined || !isCertificateError(code)) return;
    error.message = describeCertificateError("server", new X509Certificate(der), code);
  });
}

/** Returns an error message without Node.js's advice, for a library that does not expose its socket. */
export function withoutNodeAdvice(message: string): string {
  return message.replace(/; if the root CA is installed locally, try running Node\.js with --use-system-ca/, "");
}

/** Node.js returns undefined for an empty name. */
function oneLine(name: string | undefined): string {
  return name?.replaceAll("\n", ", ") ?? "no name";
}
