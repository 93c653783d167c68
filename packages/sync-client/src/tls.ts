import { readFile } from "node:fs/promises";
import { messageOf } from "@bulrush/base";
import { SyncClientError } from "./errors.ts";

/** PEM credentials for mutual TLS. At least one of `serverCN` and `serverURISAN` is set; either match is sufficient. */
export interface TLSMaterial {
  /** The trusted CA certificates. The system trust store is not used. */
  readonly ca: string | Buffer;
  readonly cert: string | Buffer;
  readonly key: string | Buffer;
  /** The common name that the server's certificate must have. */
  readonly serverCN?: string;
  /** A URI that the server's certificate must have among its alternative names. */
  readonly serverURISAN?: string;
  /** A bearer token that proves the client's node name. It is sent only to a verified server. */
  readonly token?: string;
}

/** TLS credentials, or a function that loads them before each dial. A load error fails only that dial. */
export type TLSSource = TLSMaterial | (() => Promise<TLSMaterial>);

/** The TLS settings from the configuration. An empty string counts as unset. */
export interface TLSParameters {
  readonly caFile?: string | undefined;
  readonly certFile?: string | undefined;
  readonly keyFile?: string | undefined;
  readonly serverCN?: string | undefined;
  readonly serverURISAN?: string | undefined;
  readonly tokenFile?: string | undefined;
}

/**
 * Returns a function that rereads the TLS files on every call, or undefined (plain TCP) if no parameter is set.
 *
 * @throws SyncClientError SYNC_CLIENT_TLS_INCOMPLETE if only some of the three files and the server identity are set,
 * so that a forgotten parameter never disables encryption.
 */
export function tlsFromParameters(parameters: TLSParameters): (() => Promise<TLSMaterial>) | undefined {
  const { caFile = "", certFile = "", keyFile = "", serverCN = "", serverURISAN = "", tokenFile = "" } = parameters;
  if ([caFile, certFile, keyFile, serverCN, serverURISAN, tokenFile].every((value) => value === "")) return undefined;
  const missing = [
    ...(caFile === "" ? ["CA file"] : []),
    ...(certFile === "" ? ["certificate file"] : []),
    ...(keyFile === "" ? ["key file"] : []),
    ...(serverCN === "" && serverURISAN === "" ? ["server common name or URI"] : []),
  ];
  if (missing.length > 0)
    throw new SyncClientError(
      "SYNC_CLIENT_TLS_INCOMPLETE",
      `Incomplete TLS configuration: missing ${missing.join(", ")}. Set all TLS parameters or none.`,
      { data: { missing } },
    );
  return async () => {
    const [ca, cert, key] = await Promise.all([caFile, certFile, keyFile].map(readMaterial));
    return {
      ca: ca as Buffer,
      cert: cert as Buffer,
      key: key as Buffer,
      ...(serverCN === "" ? {} : { serverCN }),
      ...(serverURISAN === "" ? {} : { serverURISAN }),
      ...(tokenFile === "" ? {} : { token: (await readMaterial(tokenFile)).toString().trim() }),
    };
  };
}

async function readMaterial(file: string): Promise<Buffer> {
  try {
    return await readFile(file);
  } catch (cause) {
    throw new SyncClientError("SYNC_CLIENT_TLS_MATERIAL", `Cannot read ${file}: ${messageOf(cause)}`, {
      cause,
      data: { file },
    });
  }
}
