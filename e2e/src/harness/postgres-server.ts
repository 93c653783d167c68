import { existsSync, globSync, rmSync } from "node:fs";
import { join } from "node:path";
import { must } from "@bulrush/base";
import { freePorts, tempDirectory, waitFor } from "@bulrush/testkit";
import { execa } from "execa";
import { type Env, Program } from "./program.ts";
import { postgresPackages } from "./real-cluster/tools.ts";

const SERVER_PATTERN = "usr/lib/postgresql/*/bin/postgres";
const USER = "bulrush";
const PASSWORD = "lab-password";
/**
 * PostgreSQL refuses to run as root. A user namespace renames the user without changing who owns the files, and also
 * works inside a lab, which has no other user.
 */
const AS_NOBODY = process.getuid?.() === 0 ? ["unshare", "--map-user=65534", "--map-group=65534"] : ["env"];

interface Installation {
  readonly bin: string;
  readonly env: Env;
}

/**
 * Returns the machine's PostgreSQL, or else unpacks Debian's into the cache. That needs the network once, so call it
 * before entering a lab.
 */
export async function preparePostgres(): Promise<Installation> {
  const root = globSync(SERVER_PATTERN, { cwd: "/" }).length > 0 ? "/" : await postgresPackages();
  const server = must(globSync(SERVER_PATTERN, { cwd: root }).sort().at(-1), `PostgreSQL in ${root}`);
  const libraries = globSync("usr/lib/*-linux-gnu", { cwd: root }).map((path) => join(root, path));
  return { bin: join(root, server, ".."), env: { LC_ALL: "C", LD_LIBRARY_PATH: libraries.join(":") } };
}

/** Returns the `skip` option for a test that needs PostgreSQL. With CI=true, a missing server fails the test. */
export function skipWithoutPostgres(): string | false {
  const canUnpack = process.getuid?.() === 0 && existsSync("/usr/bin/apt-get");
  if (process.env["CI"] === "true" || canUnpack || globSync(SERVER_PATTERN, { cwd: "/" }).length > 0) return false;
  return "PostgreSQL is not installed; run `apt-get install postgresql`";
}

/**
 * A real PostgreSQL server on a free port of 127.0.0.1, with password authentication. It needs about a second to start,
 * so use one server per suite and one database per test.
 */
export class PostgresServer {
  readonly port: number;
  readonly #installation: Installation;
  readonly #settings: Env;
  readonly #directory = tempDirectory();
  #program: Program | undefined;
  #databases = 0;

  private constructor(installation: Installation, port: number, settings: Env) {
    this.#installation = installation;
    this.port = port;
    this.#settings = settings;
  }

  /** @param settings Parameters of postgresql.conf. All others keep their defaults, including `fsync`. */
  static async start(settings: Env = {}): Promise<PostgresServer> {
    const [port = 0] = await freePorts(1);
    const server = new PostgresServer(await preparePostgres(), port, settings);
    const { bin, env } = server.#installation;
    const options = [`--username=${USER}`, "--encoding=UTF8", "--auth-host=scram-sha-256", "--auth-local=trust"];
    await execa({ env })`${AS_NOBODY} ${join(bin, "initdb")} --no-sync ${options} ${server.#data}`;
    await server.restart();
    await server.query(`ALTER ROLE ${USER} PASSWORD '${PASSWORD}'`);
    return server;
  }

  /** The ID of the server's main process. */
  get pid(): number {
    return must(this.#program, "a running PostgreSQL").pid;
  }

  get #data(): string {
    return join(this.#directory, "data");
  }

  /** Creates an empty database, and returns its URL for `MANAGER_DATABASEURL`. */
  async createDatabase(name: string = `test${++this.#databases}`): Promise<string> {
    await this.query(`CREATE DATABASE ${name}`);
    return `postgres://${USER}:${PASSWORD}@127.0.0.1:${this.port}/${name}`;
  }

  /** Runs SQL with psql, and returns a line per row, with `|` between the columns. */
  async query(sql: string, database = "postgres"): Promise<string> {
    const { bin, env } = this.#installation;
    const target = ["--host", this.#directory, "--port", String(this.port), "--username", USER, database];
    const format = ["--no-psqlrc", "--no-align", "--tuples-only", "--set=ON_ERROR_STOP=1"];
    return (await execa({ env })`${join(bin, "psql")} ${format} --command ${sql} ${target}`).stdout;
  }

  /** Ends the server and its sessions at once. As after a crash, the next start recovers from the log. */
  async kill(): Promise<void> {
    await this.#program?.stop("SIGQUIT");
    this.#program = undefined;
  }

  /** Kills the server if it is running, starts it on the same port and data, and waits until it answers. */
  async restart(): Promise<void> {
    await this.kill();
    const { bin, env } = this.#installation;
    const settings = {
      listen_addresses: "127.0.0.1",
      port: String(this.port),
      unix_socket_directories: this.#directory,
      // A container's /dev/shm can be too small.
      dynamic_shared_memory_type: "mmap",
      ...this.#settings,
    };
    const options = Object.entries(settings).map(([name, value]) => `--${name}=${value}`);
    const [wrapper = "", ...args] = [...AS_NOBODY, join(bin, "postgres"), "-D", this.#data, ...options];
    this.#program = new Program(wrapper, { args, env, logFile: join(this.#directory, "postgres.log") });
    this.#program.child.unref();
    await waitFor("PostgreSQL answers", () => this.query("SELECT 1"), {
      ...this.#program.whileRunning,
      intervalMs: 100,
    });
  }

  /** Kills the server and deletes its files. */
  async stop(): Promise<void> {
    await this.kill();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
