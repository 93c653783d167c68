import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { tempDirectory } from "./files.ts";

const NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"];

/** A certificate, its key and its issuer's certificate, as PEM and as files that last until the process exits. */
export interface Identity {
  readonly ca: Buffer;
  readonly cert: Buffer;
  readonly key: Buffer;
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

export interface IdentityOptions {
  readonly commonName?: string;
  /** The certificate subject's organization, or "" for none. Defaults to "bulrush". */
  readonly organization?: string;
  /** Subject alternative names. */
  readonly uri?: string;
  readonly ips?: readonly string[];
  readonly dnsNames?: readonly string[];
  /** Issue a certificate that expired yesterday. By default, it expires tomorrow. */
  readonly isExpired?: boolean;
  /** Further lines of an OpenSSL extension file. A later line replaces an earlier one for the same extension. */
  readonly extensions?: readonly string[];
  /** The size of an RSA key to use instead of ECDSA. */
  readonly rsaBits?: number;
}

/** Issues ECDSA P-256 certificates for servers and clients, using the openssl command. */
export class CertificateAuthority {
  readonly directory: string = tempDirectory();
  readonly caFile: string = join(this.directory, "ca.pem");
  readonly keyFile: string = join(this.directory, "ca.key");
  readonly ca: Buffer;
  readonly #days: number;
  #serial = 0;

  /**
   * @param days The lifetime of the certificates that it issues. Its own certificate lasts one day longer.
   * @param issuer Makes it an intermediate CA. Its `ca` does not include the issuer's certificate.
   */
  constructor(name = "Bulrush test CA", days = 1, issuer?: CertificateAuthority) {
    this.#days = days;
    const signer = issuer === undefined ? [] : ["-CA", issuer.caFile, "-CAkey", issuer.keyFile];
    const subject = ["-subj", `/CN=${name}`, "-days", String(days + 1)];
    this.#openssl("req", "-x509", ...NEW_KEY, ...subject, ...signer, "-keyout", this.keyFile, "-out", this.caFile);
    this.ca = readFileSync(this.caFile);
  }

  /** Returns a CA that a company's root has issued, and whose users never see that root. */
  static intermediate(name: string, days = 1): CertificateAuthority {
    return new CertificateAuthority(name, days, new CertificateAuthority("Example Corp Root", days));
  }

  issue(options: IdentityOptions): Identity {
    const { commonName, organization = "bulrush", uri, ips = [], dnsNames = [], isExpired = false } = options;
    const serial = String(++this.#serial);
    const keyFile = join(this.directory, `leaf-${serial}.key`);
    const certFile = join(this.directory, `leaf-${serial}.pem`);
    const subject = `${organization && `/O=${organization}`}${commonName === undefined ? "" : `/CN=${commonName}`}`;
    const newKey = options.rsaBits === undefined ? NEW_KEY : ["-newkey", `rsa:${options.rsaBits}`, "-nodes"];
    this.#openssl("req", ...newKey, "-subj", subject, "-keyout", keyFile, "-out", "request");

    const names = [...ips.map((ip) => `IP:${ip}`), ...dnsNames.map((name) => `DNS:${name}`)];
    if (uri !== undefined) names.push(`URI:${uri}`);
    const extensions = ["basicConstraints=CA:FALSE", "extendedKeyUsage=serverAuth,clientAuth"];
    if (names.length > 0) extensions.push(`subjectAltName=${names.join(",")}`);
    writeFileSync(join(this.directory, "extensions"), [...extensions, ...(options.extensions ?? [])].join("\n"));
    const issuer = [
      "-CA",
      "ca.pem",
      "-CAkey",
      "ca.key",
      "-set_serial",
      serial,
      "-days",
      isExpired ? "-1" : String(this.#days),
    ];
    this.#openssl("x509", "-req", "-in", "request", ...issuer, "-extfile", "extensions", "-out", certFile);

    const { ca, caFile } = this;
    return { ca, cert: readFileSync(certFile), key: readFileSync(keyFile), caFile, certFile, keyFile };
  }

  #openssl(...args: readonly string[]): void {
    execFileSync("openssl", args, { cwd: this.directory, stdio: "pipe" });
  }
}
