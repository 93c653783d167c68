/** Connects to PostgreSQL. A URL means what it means to psql, except that every `sslmode` with TLS verifies the server. */
import { hasCode, messageOf } from "@bulrush/base";
import { createTlsContext, type TlsContextOptions, withoutNodeAdvice } from "@bulrush/base/tls";
import { CompiledQuery, type Dialect, PostgresDialect } from "kysely";
import type { ClientConfig, Pool, PoolClient } from "pg";

/** SQLSTATE invalid_authorization_specification: pg_hba.conf has no line for this kind of connection. */
const NO_HBA_ENTRY = "28000";
const NO_TLS_SUPPORT = "The server does not support SSL connections";
/** The codes of OpenSSL for a certificate that no known CA has signed. */
const UNKNOWN_CA = /^UNABLE_TO_(GET_ISSUER_CERT|VERIFY_LEAF_SIGNATURE)|SELF_SIGNED_CERT/;

export async function postgresDialect(url: string, role: "writer" | "reader"): Promise<Dialect> {
  const { types } = await import("pg");
  // The driver would return these as strings. The record's values and sums fit in a number.
  types.setTypeParser(types.builtins.INT8, Number);
  types.setTypeParser(types.builtins.NUMERIC, Number);
  const asWritten = await createPool(url, {});
  // Without a mode the driver sends plain text, whereas libpq first tries TLS, without verification.
  const encrypted = (await triesTls(url)) ? await createPool(url, { ssl: { rejectUnauthorized: false } }) : undefined;
  const connect = (): Promise<PoolClient> =>
    encrypted === undefined
      ? asWritten.connect().catch(explainVerification)
      : connectPreferringTls(encrypted, asWritten);
  const end = async (): Promise<void> => void (await Promise.all([asWritten.end(), encrypted?.end()]));

  // A frozen replica must not keep the writers' lock, nor an abandoned query run on.
  const timeout = role === "writer" ? "idle_in_transaction_session_timeout" : "statement_timeout";
  // These statements are too short to gain from compilation or parallel workers, and their lookups hit cached pages.
  const planner = "SET jit = off; SET max_parallel_workers_per_gather = 0; SET random_page_cost = 1.1";
  const setUp = CompiledQuery.raw(`SET ${timeout} = '20s'; ${planner}`);
  return new PostgresDialect({
    pool: { connect, end, options: asWritten.options },
    onCreateConnection: async (each) => void (await each.executeQuery(setUp)),
  });
}

/** Returns a pool of one connection. */
async function createPool(url: string, overrides: ClientConfig): Promise<Pool> {
  const { Client, Pool: ClientPool } = await import("pg");
  const { parse } = await import("pg-connection-string");
  // Parsing reads the certificate files, so each connection does it again.
  class TlsClient extends Client {
    constructor(options?: ClientConfig) {
      // The driver itself merges the first two in this way.
      super(withTlsContext({ ...options, ...parse(url), ...overrides } as ClientConfig));
    }
  }
  const pool = new ClientPool({ Client: TlsClient, max: 1, connectionTimeoutMillis: 5000, idleTimeoutMillis: 0 });
  // The next statement reports a lost connection. Without listeners, its event would end the thread.
  return pool.on("error", () => {}).on("connect", (client) => client.on("error", () => {}));
}

/** Returns true if nothing says whether to use TLS, and the server is not behind a Unix socket. */
async function triesTls(url: string): Promise<boolean> {
  if (/[?&]ssl\w*=[^&]/.test(url) || process.env["PGSSLMODE"]) return false;
  const { parse } = await import("pg-connection-string");
  return parse(url).host?.startsWith("/") !== true;
}

async function connectPreferringTls(encrypted: Pool, plain: Pool): Promise<PoolClient> {
  if (plain.totalCount > 0) return plain.connect();
  try {
    return await encrypted.connect();
  } catch (error) {
    // Any other failure, such as a server that is still starting, must not leave the connection in plain text.
    if (messageOf(error) === NO_TLS_SUPPORT || hasCode(error, NO_HBA_ENTRY)) return plain.connect();
    throw error;
  }
}

function explainVerification(cause: unknown): never {
  const { code = "" } = cause as NodeJS.ErrnoException;
  const remedy = UNKNOWN_CA.test(code)
    ? "Add sslrootcert=FILE with its CA to the URL"
    : "Use a name that its certificate has in the URL, with its CA in sslrootcert";
  if (!UNKNOWN_CA.test(code) && code !== "ERR_TLS_CERT_ALTNAME_INVALID") throw cause;
  const message = withoutNodeAdvice(messageOf(cause));
  throw new Error(`${message}. Unlike psql, the manager verifies the server with this sslmode. ${remedy}`, { cause });
}

/** Replaces the TLS context that the driver would build from `sslrootcert`, `sslcert` and `sslkey`. */
function withTlsContext(config: ClientConfig): ClientConfig {
  const ssl = config.ssl === true ? {} : config.ssl;
  if (typeof ssl !== "object") return config;
  const { ca, cert, key } = ssl as TlsContextOptions;
  return { ...config, ssl: { ...ssl, secureContext: createTlsContext({ ca, cert, key }) } };
}
