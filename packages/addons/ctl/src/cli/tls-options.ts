import type { TLSParameters } from "@bulrush/sync-client";
import type { Arguments, OptionSpec } from "./command.ts";
import type { CommandIo } from "./io.ts";

/** Command-line options for connecting to Typha over mutual TLS. */
export const TLS_OPTIONS: readonly OptionSpec[] = [
  { name: "ca-file", value: "FILE", doc: "CA of Typha's certificate. Default: FELIX_TYPHACAFILE." },
  { name: "cert-file", value: "FILE", doc: "Client certificate. Default: FELIX_TYPHACERTFILE." },
  { name: "key-file", value: "FILE", doc: "Client private key. Default: FELIX_TYPHAKEYFILE." },
  { name: "cn", value: "NAME", doc: "Common name that Typha's certificate must have. Default: FELIX_TYPHACN." },
  {
    name: "uri-san",
    value: "URI",
    doc: "URI SAN that Typha's certificate must have. With --cn, either may match. Default: FELIX_TYPHAURISAN.",
  },
];

/** Reads the client TLS settings from options, then FELIX_TYPHA* variables, then CALICO_TYPHA* variables. */
export function tlsParameters(args: Arguments, { env }: CommandIo): TLSParameters {
  const read = (option: string, field: string): string =>
    args.get(option) ?? settingOf(env, `FELIX_TYPHA${field}`) ?? settingOf(env, `CALICO_TYPHA${field}`) ?? "";
  return {
    caFile: read("ca-file", "CAFILE"),
    certFile: read("cert-file", "CERTFILE"),
    keyFile: read("key-file", "KEYFILE"),
    serverCN: read("cn", "CN"),
    serverURISAN: read("uri-san", "URISAN"),
  };
}

/** Returns an environment variable's value, or undefined if it is unset, empty or `none`. */
export function settingOf(env: CommandIo["env"], name: string): string | undefined {
  const value = env[name] ?? "";
  return value === "" || value.toLowerCase() === "none" ? undefined : value;
}
