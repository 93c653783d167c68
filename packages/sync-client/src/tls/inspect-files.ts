import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { messageOf } from "@bulrush/base";

/** The side of the connection whose files or certificate a finding describes. */
export type TLSSide = "client" | "server";

/** The result of one TLS check. */
export interface TLSFinding {
  readonly side: TLSSide;
  /** The name of the check, such as "key matches certificate". */
  readonly rule: string;
  readonly ok: boolean;
  /** An explanation of the TLS check's result, including relevant names and dates. */
  readonly detail: string;
  /** The validity period of the checked certificate, in ISO 8601 format. */
  readonly validFrom?: string;
  readonly validTo?: string;
}

/** The configured paths of the PEM files. */
export interface TLSFiles {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

/** The extended key usage that server and client certificates need (RFC 5280 section 4.2.1.12). */
const PURPOSES: Readonly<Record<TLSSide, { readonly oid: string; readonly name: string }>> = {
  server: { oid: "1.3.6.1.5.5.7.3.1", name: "TLS server (serverAuth)" },
  client: { oid: "1.3.6.1.5.5.7.3.2", name: "TLS client (clientAuth)" },
};
const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** Checks a client's TLS files offline: readability, key match, validity period, extended key usage and CA chain. */
export async function inspectFiles(files: TLSFiles, nowMs: number): Promise<TLSFinding[]> {
  const side = "client";
  const findings: TLSFinding[] = [];
  const addFinding = (rule: string, ok: boolean, detail: string): void =>
    void findings.push({ side, rule, ok, detail });
  const read = async <T>(label: string, file: string, parse: (text: string) => T): Promise<T | undefined> => {
    try {
      const parsed = parse(await readFile(file, "utf8"));
      addFinding(`${label} can be read`, true, file);
      return parsed;
    } catch (error) {
      addFinding(`${label} can be read`, false, `${file}: ${messageOf(error)}`);
      return undefined;
    }
  };
  const authorities = (await read("CA file", files.caFile, readCertificates)) ?? [];
  const chain = await read("certificate", files.certFile, readCertificates);
  const key = await read<KeyObject>("key", files.keyFile, (text) => createPrivateKey(text));
  const [certificate, ...intermediates] = chain ?? [];
  if (certificate !== undefined && key !== undefined) {
    const matches = certificate.checkPrivateKey(key);
    addFinding(
      "key matches certificate",
      matches,
      `${files.keyFile} ${matches ? "is" : "is not"} the key of ${files.certFile}`,
    );
  }
  for (const authority of authorities) findings.push(checkValidity(side, "CA", authority, nowMs));
  if (certificate !== undefined) {
    findings.push(checkValidity(side, "certificate", certificate, nowMs), checkKeyUsage(side, certificate));
    if (authorities.length > 0) findings.push(checkChain(certificate, intermediates, authorities));
  }
  return findings;
}

/** Checks that `nowMs` is within a certificate's validity period. */
export function checkValidity(side: TLSSide, label: string, certificate: X509Certificate, nowMs: number): TLSFinding {
  const [fromMs, toMs] = [Date.parse(certificate.validFrom), Date.parse(certificate.validTo)];
  const [validFrom, validTo] = [fromMs, toMs].map((ms) => new Date(ms).toISOString()) as [string, string];
  const days = Math.floor((toMs - nowMs) / 86_400_000);
  const detail =
    nowMs < fromMs
      ? `not valid before ${validFrom}`
      : nowMs > toMs
        ? `expired at ${validTo}`
        : `valid until ${validTo} (${days} days)`;
  const name = subjectOf(certificate);
  return {
    side,
    rule: `${label} is within its validity period`,
    ok: nowMs >= fromMs && nowMs <= toMs,
    detail: `${name}: ${detail}`,
    validFrom,
    validTo,
  };
}

/** Checks that a client certificate chains to one of `authorities`. The CAs in its own file are not trusted. */
function checkChain(
  certificate: X509Certificate,
  intermediates: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): TLSFinding {
  const side = "client";
  const rule = "certificate chains to the CA";
  let current = certificate;
  for (let depth = 0; depth < 8; depth++) {
    const issuers = [...authorities, ...intermediates.filter((each) => each !== current)];
    const issuer = issuers.find((candidate) => current.checkIssued(candidate) && current.verify(candidate.publicKey));
    if (issuer === undefined) {
      const issuerNames = authorities.map(subjectOf).join("; ");
      const detail = `${subjectOf(current)} was issued by ${oneLine(current.issuer)}, which is not among: ${issuerNames}`;
      return { side, rule, ok: false, detail };
    }
    if (authorities.includes(issuer)) return { side, rule, ok: true, detail: `issued by ${subjectOf(issuer)}` };
    current = issuer;
  }
  return { side, rule, ok: false, detail: "the chain has more than 8 certificates" };
}

/** Checks that the extended key usage allows this side's role. A certificate without the extension allows any role. */
export function checkKeyUsage(side: TLSSide, certificate: X509Certificate): TLSFinding {
  const { oid, name } = PURPOSES[side];
  // Despite its declared type, `keyUsage` is undefined if the certificate lacks the extension.
  const purposes = certificate.keyUsage as readonly string[] | undefined;
  const ok = purposes === undefined || purposes.includes(oid);
  const detail =
    purposes === undefined ? "no extended key usage restriction" : ok ? name : `extended key usage lacks ${name}`;
  return { side, rule: "certificate has the required key usage", ok, detail };
}

/** Returns the certificate's subject on a single line. */
export function subjectOf(certificate: X509Certificate): string {
  return oneLine(certificate.subject);
}

/** Despite its declared type, an empty subject is undefined. SPIFFE certificates often have one. */
function oneLine(name = ""): string {
  return name === "" ? "(no name)" : name.replaceAll("\n", ", ");
}

function readCertificates(text: string): readonly X509Certificate[] {
  const blocks = text.match(PEM) ?? [];
  if (blocks.length === 0) throw new Error("no PEM certificate found");
  return blocks.map((pem) => new X509Certificate(pem));
}
