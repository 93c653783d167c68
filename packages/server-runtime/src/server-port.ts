import type { Logger } from "@bulrush/runtime";
import type { Auth } from "./create-auth.ts";
import { isLoopback, type LocalUserCheck } from "./local-users.ts";
import { listenHost } from "./server-settings.ts";

export interface ServerPortAccess {
  /** The address to listen on, or "" for all addresses. */
  readonly host: string;
  /** Set if only the owner of a connection can show who the client is. */
  readonly checkLocalUser: LocalUserCheck | undefined;
}

/** Decides who can reach `ServerPort`. Without TLS, it logs what that means, because neither case shows otherwise. */
export function serverPortAccess(
  config: Readonly<Record<"ServerHost" | "ServerKeyFile", string>>,
  auth: Pick<Auth, "checkLocalUser">,
  logger: Logger,
): ServerPortAccess {
  const hasTls = config.ServerKeyFile !== "";
  const host = listenHost(config.ServerHost, hasTls);
  if (hasTls) return { host, checkLocalUser: undefined };
  if (!isLoopback(host)) {
    logger.warn("Serving without TLS: everyone who can connect is accepted", { host });
    return { host, checkLocalUser: undefined };
  }
  if (config.ServerHost === "auto")
    logger.warn("Listening only on loopback. To serve other hosts, configure TLS or set ServerHost");
  return { host, checkLocalUser: auth.checkLocalUser };
}
