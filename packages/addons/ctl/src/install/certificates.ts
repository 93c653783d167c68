// @peculiar/x509 needs this polyfill when it loads.
import "reflect-metadata";
import { createPrivateKey, KeyObject, type webcrypto, X509Certificate } from "node:crypto";
import {
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type Extension,
  KeyUsageFlags,
  KeyUsagesExtension,
  SubjectAlternativeNameExtension,
  X509CertificateGenerator,
} from "@peculiar/x509";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const DAY_MS = 86_400_000;
const LIFETIME_MS = 3650 * DAY_MS;

/** A certificate and its private key in PEM, named as in a TLS Secret. */
export type KeyPair = Readonly<Record<"tls.crt" | "tls.key", string>>;

export interface Authority {
  /** The CA's certificate in PEM. */
  readonly certificate: string;
  /** Issues a certificate for server and client authentication. */
  issue(commonName: string, dnsNames?: readonly string[]): Promise<KeyPair>;
}

/** Creates a CA whose key exists only in memory. Certificates are valid for ten years from `nowMs`, in Unix time. */
export async function createAuthority(name: string, nowMs: number): Promise<Authority> {
  const newKeys = (): Promise<webcrypto.CryptoKeyPair> => crypto.subtle.generateKey(ALGORITHM, true, ["sign"]);
  const caKeys = await newKeys();
  const sign = async (subject: string, { publicKey }: webcrypto.CryptoKeyPair, extensions: Extension[]) => {
    const certificate = await X509CertificateGenerator.create({
      subject: [{ CN: [subject] }],
      issuer: [{ CN: [name] }],
      // The clock of another node may be behind.
      notBefore: new Date(nowMs - DAY_MS),
      notAfter: new Date(nowMs + LIFETIME_MS),
      signingAlgorithm: ALGORITHM,
      signingKey: caKeys.privateKey,
      publicKey,
      extensions,
    });
    return `${certificate.toString("pem")}\n`;
  };
  return {
    certificate: await sign(name, caKeys, [
      new BasicConstraintsExtension(true, 0, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign, true),
    ]),
    async issue(commonName, dnsNames = []) {
      const keys = await newKeys();
      const names = dnsNames.map((value) => ({ type: "dns" as const, value }));
      const certificate = await sign(commonName, keys, [
        new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
        new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth]),
        ...(names.length === 0 ? [] : [new SubjectAlternativeNameExtension(names)]),
      ]);
      const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" });
      return { "tls.crt": certificate, "tls.key": String(key) };
    },
  };
}

/**
 * Returns whether a TLS Secret's files hold a certificate for `commonName` from a CA in `caBundle`, and its key.
 * A certificate that has expired at `nowMs`, in Unix time, or that lacks one of `dnsNames`, does not count.
 */
export function isIssued(
  files: Partial<KeyPair> | undefined,
  commonName: string,
  caBundle: string | undefined,
  nowMs: number,
  dnsNames: readonly string[] = [],
): boolean {
  try {
    const certificate = new X509Certificate(files?.["tls.crt"] ?? "");
    const authorities = caBundle?.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
    return (
      certificate.toLegacyObject().subject.CN === commonName &&
      dnsNames.every((name) => certificate.checkHost(name)) &&
      nowMs <= Date.parse(certificate.validTo) &&
      certificate.checkPrivateKey(createPrivateKey(files?.["tls.key"] ?? "")) &&
      authorities.some((pem) => certificate.verify(new X509Certificate(pem).publicKey))
    );
  } catch {
    return false;
  }
}
