/**
 * Starts Typha, agents and the manager for every fixture. The options name the settings that fixtures share. An option
 * that is unset adds no environment variable, so the daemon's own default applies.
 */
import { type Env, Program, type ProgramOptions } from "./program.ts";
import { agentTlsEnv, type TlsFiles, typhaTlsEnv } from "./tls.ts";

interface LaunchOptions extends ProgramOptions {
  /** Runs the daemon from this bundle. Defaults to the bundle of the test run, or else to the source. */
  readonly bundle?: string | undefined;
  /** Environment variables that select the datastore. The other options override them, and `env` overrides all. */
  readonly datastore?: Env;
  /** Serves the health endpoints on this port, or on the default port if `true`. */
  readonly health?: number | true;
  /** Serves metrics on this port, or on the default port if `true`. */
  readonly metrics?: number | true;
}

interface ServerOptions extends LaunchOptions {
  /** The address and port on which the server accepts agents. */
  readonly host?: string;
  readonly port?: number;
  readonly adminPort?: number;
}

export interface TyphaLaunch extends ServerOptions {
  /** The server certificate. */
  readonly tls?: TlsFiles;
}

export interface AgentLaunch extends LaunchOptions {
  readonly hostname?: string;
  /** Typha's addresses, as `host:port` separated by commas. */
  readonly typha?: string;
  /** The client certificate. */
  readonly tls?: TlsFiles;
  readonly stateDir?: string;
  readonly adminSocket?: string;
}

export interface ManagerLaunch extends ServerOptions {
  readonly stateDir?: string;
}

type DaemonName = "bulrush-typha" | "bulrush-agent" | "bulrush-manager";
type Settings = Readonly<Record<string, string | number | undefined>>;

export function launchTypha(options: TyphaLaunch): Program {
  const { tls } = options;
  return launch("bulrush-typha", "TYPHA_", options, serverSettings(options), tls && typhaTlsEnv(tls));
}

export function launchAgent(options: AgentLaunch): Program {
  const { adminSocket, hostname, stateDir, tls, typha } = options;
  const settings = { FELIXHOSTNAME: hostname, TYPHAADDR: typha, STATEDIR: stateDir, ADMINSOCKETPATH: adminSocket };
  return launch("bulrush-agent", "FELIX_", options, settings, tls && agentTlsEnv(tls));
}

export function launchManager(options: ManagerLaunch): Program {
  return launch("bulrush-manager", "MANAGER_", options, { ...serverSettings(options), STATEDIR: options.stateDir });
}

/** The launchers by program name, for a caller that treats several daemons alike. */
export const LAUNCHERS: Readonly<Record<DaemonName, (options: LaunchOptions) => Program>> = {
  "bulrush-typha": launchTypha,
  "bulrush-agent": launchAgent,
  "bulrush-manager": launchManager,
};

function serverSettings({ adminPort, host, port }: ServerOptions): Settings {
  return { SERVERHOST: host, SERVERPORT: port, ADMINPORT: adminPort };
}

function listenerSettings(name: string, port: number | true | undefined): Settings {
  if (port === undefined) return {};
  return { [`${name}ENABLED`]: "true", [`${name}PORT`]: port === true ? undefined : port };
}

function launch(
  name: DaemonName,
  prefix: string,
  options: LaunchOptions,
  ownSettings: Settings,
  tlsEnv?: Env,
): Program {
  const settings = {
    ...ownSettings,
    ...listenerSettings("HEALTH", options.health),
    ...listenerSettings("PROMETHEUSMETRICS", options.metrics),
  };
  const env = { ...options.datastore, ...tlsEnv };
  for (const [setting, value] of Object.entries(settings)) {
    if (value !== undefined) env[prefix + setting] = String(value);
  }
  return Program.start({ ...options, name, env: { ...env, ...options.env } });
}
