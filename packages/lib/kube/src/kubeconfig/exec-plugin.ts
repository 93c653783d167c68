/**
 * Runs credential plugins (https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins).
 * client-node hides a plugin's prompts, gives it no terminal, and starts it once for each concurrent request.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { isatty } from "node:tty";
import { type Clock, getOrInsert, hasCode, readAtMost, tryParseJson } from "@bulrush/base";
import * as v from "valibot";
import type { KubeContext } from "./load.ts";

/** Without a user who could be signing in, a plugin that runs for this long is killed. */
const UNATTENDED_TIMEOUT_MS = 60_000;
/** Size of a plugin's output. More fails the request. */
const MAX_OUTPUT_BYTES = 1024 * 1024;
/** An error quotes this many characters from the end of an unattended plugin's standard error. */
const MAX_ERROR_LENGTH = 500;

const text = v.nullish(v.string(), "");
const EXEC_CREDENTIAL = v.object({
  status: v.object({ token: text, clientCertificateData: text, clientKeyData: text, expirationTimestamp: text }),
});

/** The `status` of an ExecCredential. A field that the plugin did not set is "". */
export type PluginCredential = v.InferOutput<typeof EXEC_CREDENTIAL>["status"];

interface PluginOptions {
  readonly exec: NonNullable<KubeContext["user"]["exec"]>;
  readonly cluster: KubeContext["cluster"];
  /** Whether the plugin gets this process's standard error and terminal, and unlimited time. */
  readonly hasUser: boolean;
}

/** A command opens several clients, and its user signs in once. */
const plugins = new Map<string, ExecPlugin>();

/** One plugin, and its credential until that expires or the API server rejects it. */
export class ExecPlugin {
  readonly #options: PluginOptions;
  #credential: PluginCredential | undefined;
  #running: Promise<PluginCredential> | undefined;

  private constructor(options: PluginOptions) {
    this.#options = options;
  }

  /** Returns the process's plugin for these options. */
  static of(options: PluginOptions): ExecPlugin {
    return getOrInsert(plugins, JSON.stringify(options), () => new ExecPlugin(options));
  }

  /** Returns the cached credential, or runs the plugin. Concurrent callers share one run. */
  async credential(clock: Clock): Promise<PluginCredential> {
    const cached = this.#credential;
    const hasExpired = cached !== undefined && Date.parse(cached.expirationTimestamp) <= clock.nowMs();
    if (cached !== undefined && !hasExpired) return cached;
    this.#running ??= this.#run().finally(() => {
      this.#running = undefined;
    });
    this.#credential = await this.#running;
    return this.#credential;
  }

  /** Discards a credential, unless a newer one has replaced it. */
  discard(isRejected: (credential: PluginCredential) => boolean): void {
    if (this.#credential !== undefined && isRejected(this.#credential)) this.#credential = undefined;
  }

  async #run(): Promise<PluginCredential> {
    const { command } = this.#options.exec;
    const parsed = v.safeParse(EXEC_CREDENTIAL, tryParseJson(await this.#readOutput()));
    if (!parsed.success) throw new Error(`the credential plugin ${command} did not print an ExecCredential`);
    const { status } = parsed.output;
    const hasCertificate = status.clientCertificateData !== "";
    const hasKey = status.clientKeyData !== "";
    if (hasCertificate !== hasKey || (status.token === "" && !hasCertificate))
      throw new Error(`the credential plugin ${command} returned neither a token nor a certificate with its key`);
    return status;
  }

  async #readOutput(): Promise<string> {
    const { exec, cluster, hasUser } = this.#options;
    const { command, args, apiVersion, interactiveMode, installHint } = exec;
    const interactive = hasUser && interactiveMode !== "Never" && isatty(0);
    if (interactiveMode === "Always" && !interactive)
      throw new Error(`the credential plugin ${command} needs a terminal on standard input`);
    const spec = { interactive, cluster: exec.provideClusterInfo ? clusterInfo(cluster) : undefined };
    const env = {
      ...process.env,
      ...Object.fromEntries(exec.env.map(({ name, value }) => [name, value])),
      KUBERNETES_EXEC_INFO: JSON.stringify({ apiVersion, kind: "ExecCredential", spec }),
    };
    const child = spawn(command, args, {
      env,
      stdio: [interactive ? "inherit" : "ignore", "pipe", hasUser ? "inherit" : "pipe"],
    });
    let errorText = "";
    child.stderr?.setEncoding("utf8").on("data", (chunk: string) => {
      errorText = (errorText + chunk).slice(-MAX_ERROR_LENGTH);
    });
    const signal = hasUser ? undefined : AbortSignal.timeout(UNATTENDED_TIMEOUT_MS);
    try {
      const [output] = await Promise.all([
        child.stdout && readAtMost(child.stdout, MAX_OUTPUT_BYTES),
        once(child, "close", { signal }),
      ]);
      if (child.exitCode === 0) return String(output ?? "");
    } catch (cause) {
      child.kill("SIGKILL");
      if (hasCode(cause, "ENOENT"))
        throw new Error(`the credential plugin ${command} was not found. ${installHint}`.trimEnd(), { cause });
      if (signal?.aborted !== true) throw cause;
    }
    const outcome = signal?.aborted ? "timed out" : `failed with exit code ${child.exitCode ?? child.signalCode}`;
    throw new Error([`the credential plugin ${command} ${outcome}`, errorText.trim()].filter(Boolean).join(": "));
  }
}

/** Returns the `spec.cluster` of an ExecCredential. It omits empty fields, as client-go does. */
function clusterInfo({ "certificate-authority": caFile, extensions, ...fields }: KubeContext["cluster"]): object {
  return {
    ...Object.fromEntries(Object.entries(fields).filter(([, value]) => Boolean(value))),
    ...(caFile && { "certificate-authority-data": readFileSync(caFile, "base64") }),
    config: extensions?.find(({ name }) => name === "client.authentication.k8s.io/exec")?.extension,
  };
}
