import { pushAll, systemClock } from "@bulrush/base";
import {
  checkChain,
  identityFinding,
  inspectFiles,
  inspectServer,
  parseServerAddress,
  type TLSFiles,
  type TLSFinding,
  tlsFromParameters,
  type TLSParameters,
} from "@bulrush/sync-client";
import type { Arguments, Command } from "../cli/command.ts";
import type { CommandIo } from "../cli/io.ts";
import { usageError } from "../errors.ts";
import { outputFormat, outputOption, printItems } from "../output/format.ts";
import { NODE_TOKEN_OPTION, nodeTokenFile, settingOf, TLS_OPTIONS, tlsParameters } from "./tls-options.ts";

const FORMATS = ["text", "json", "ndjson", "yaml"] as const;

export const tlsCheck: Command = {
  usage: ["tls-check [--addr HOST:PORT] [OPTIONS]"],
  description: [
    "Check the client certificate (agent settings), the server certificate (Typha settings, if set) and, with --addr, the certificate of a running Typha. Prints the result of each check, including expiry dates. If both sides' files are set, each certificate is also checked against the other side's CA and required name.",
    "Exits with 1 if any check fails. No sync stream is started.",
  ],
  options: [
    {
      name: "addr",
      value: "HOST:PORT",
      doc: "Address of a Typha to connect to. Default: FELIX_TYPHAADDR. If unset, only files are checked.",
    },
    ...TLS_OPTIONS,
    NODE_TOKEN_OPTION,
    { name: "server-ca-file", value: "FILE", doc: "Typha's CAFile. Default: TYPHA_CAFILE." },
    { name: "server-cert-file", value: "FILE", doc: "Typha's ServerCertFile. Default: TYPHA_SERVERCERTFILE." },
    { name: "server-key-file", value: "FILE", doc: "Typha's ServerKeyFile. Default: TYPHA_SERVERKEYFILE." },
    { name: "client-cn", value: "NAME", doc: "Typha's ClientCN. Default: TYPHA_CLIENTCN." },
    { name: "client-uri-san", value: "URI", doc: "Typha's ClientURISAN. Default: TYPHA_CLIENTURISAN." },
    outputOption(FORMATS, "text"),
  ],
  examples: [
    {
      description: "Check that an agent can connect to Typha, using its settings from the environment",
      command: "bulrushctl tls-check --addr 10.0.0.7:5473",
    },
    {
      description: "Check new client and server certificates before a rotation",
      command:
        "bulrushctl tls-check --ca-file ca.pem --cert-file felix.pem --key-file felix.key --cn typha-server --server-ca-file ca.pem --server-cert-file typha.pem --server-key-file typha.key --client-cn typha-client",
    },
  ],
  nodeArguments: [],
  run: runTlsCheck,
};

interface ServerSettings extends TLSFiles {
  readonly rule: { readonly commonName?: string; readonly uri?: string };
}

async function runTlsCheck(args: Arguments, io: CommandIo): Promise<number> {
  const format = outputFormat(args, FORMATS, "text");
  const client = tlsParameters(args, io);
  const server = serverSettings(args, io);
  // tlsFromParameters throws if the client's TLS settings are incomplete.
  const source = tlsFromParameters({ ...client, tokenFile: nodeTokenFile(args, io) });
  if (source === undefined && server === undefined)
    throw usageError(
      "No TLS settings found: set the client options (--ca-file, ...), the server options (--server-ca-file, ...) or their environment variables",
    );
  const findings = [...(await inspectSides(client, server, source !== undefined))];
  const address = args.get("addr") ?? settingOf(io.env, "FELIX_TYPHAADDR");
  if (address !== undefined && source !== undefined && findings.every(({ ok, side }) => ok || side === "server")) {
    const clock = systemClock({ keepAlive: true });
    pushAll(findings, await inspectServer({ address: parseServerAddress(address), tls: await source(), clock }));
  }
  if (format === "text") for (const finding of findings) await io.out.write(formatFinding(finding, io));
  else await printItems(io.out, format, findings);
  return findings.every(({ ok }) => ok) ? 0 : 1;
}

/** Checks the client's and server's TLS files, then checks each certificate against the other side's CA and name. */
async function inspectSides(
  parameters: TLSParameters,
  server: ServerSettings | undefined,
  hasClient: boolean,
): Promise<readonly TLSFinding[]> {
  const nowMs = Date.now();
  const { caFile = "", certFile = "", keyFile = "", serverCN = "", serverURISAN = "" } = parameters;
  const clientReport = hasClient ? await inspectFiles("client", { caFile, certFile, keyFile }, nowMs) : undefined;
  const serverReport = server === undefined ? undefined : await inspectFiles("server", server, nowMs);
  const findings = [...(clientReport?.findings ?? []), ...(serverReport?.findings ?? [])];
  if (clientReport?.certificate === undefined || serverReport?.certificate === undefined || server === undefined)
    return findings;
  const rule = { ...(serverCN !== "" && { commonName: serverCN }), ...(serverURISAN !== "" && { uri: serverURISAN }) };
  findings.push(
    {
      ...checkChain("client", clientReport.certificate, serverReport.authorities),
      rule: "certificate chains to Typha's CA",
    },
    identityFinding("client", clientReport.certificate, server.rule),
    {
      ...checkChain("server", serverReport.certificate, clientReport.authorities),
      rule: "certificate chains to the client's CA",
    },
    identityFinding("server", serverReport.certificate, rule),
  );
  return findings;
}

function serverSettings(args: Arguments, { env }: CommandIo): ServerSettings | undefined {
  const read = (option: string, name: string): string => args.get(option) ?? settingOf(env, `TYPHA_${name}`) ?? "";
  const files = {
    caFile: read("server-ca-file", "CAFILE"),
    certFile: read("server-cert-file", "SERVERCERTFILE"),
    keyFile: read("server-key-file", "SERVERKEYFILE"),
  };
  const [commonName, uri] = [read("client-cn", "CLIENTCN"), read("client-uri-san", "CLIENTURISAN")];
  const all = [...Object.values(files), commonName + uri];
  if (all.every((value) => value === "")) return undefined;
  if (all.some((value) => value === ""))
    throw usageError(
      "Typha's TLS settings are incomplete: CA, certificate, key, and a client name or URI are all required",
    );
  return { ...files, rule: { ...(commonName !== "" && { commonName }), ...(uri !== "" && { uri }) } };
}

function formatFinding({ side, rule, ok, detail }: TLSFinding, { out }: CommandIo): string {
  const mark = ok ? out.style("green", "ok   ") : out.style("red", "FAIL ");
  return `${mark} ${side}: ${rule}: ${detail}\n`;
}
