import type { FelixConfig } from "@bulrush/config";
import { type DatastoreWriter, openStatusStore, withDatastoreWriter } from "@bulrush/datastore";
import { reconcileTunnelAddresses } from "../ipam/reconcile-node.ts";
import { publishWireguardKey } from "../ipam/wireguard-key.ts";
import type { NodeProblem } from "@bulrush/proto";
import type { AgentListener } from "../listener.ts";
import type { ModeContext } from "./mode.ts";
import { CniController } from "../network/cni-controller.ts";
import { datastoreOf } from "../source/datastore-writer.ts";
import { StatusReporter } from "../status/status-reporter.ts";
import { TunnelAddresses } from "../tunnel/tunnel-addresses.ts";
import { WireguardKeys } from "../tunnel/wireguard-keys.ts";

/** Time to publish a WireGuard public key, after which the attempt fails. */
const WRITE_TIMEOUT_MS = 30_000;
/** Timeout for reconciling tunnel addresses, including waits for other writers of the same IPAM records. */
const RECONCILE_TIMEOUT_MS = 120_000;

/** A component that reacts to agent events by writing to the datastore or to CNI files. */
interface Controller extends AgentListener {
  stop(): void | Promise<void>;
  /** Lists the notices for the node report. */
  notices?(): readonly NodeProblem[];
  /** Makes the controller read its inputs again. */
  wake?(): void;
}

interface ControllerContext extends ModeContext {
  /**
   * The agent's settings as known before the datastore is read. Controllers receive the complete settings later,
   * through `onSettings`.
   */
  readonly config: FelixConfig;
  readonly hasRules: () => boolean;
  /** See `AgentHandle.syncProblem`. */
  readonly syncProblem: () => string | undefined;
  /** Called when a controller's notices change. */
  readonly onNotices: () => void;
}

/** Creates the enabled controllers, by name. Each opens the datastore only when it has something to write. */
export function createControllers(context: ControllerContext): Record<string, Controller> {
  const { clock, config, env, logger } = context;
  const node = config.FelixHostname;
  const datastore = () => datastoreOf(config, env);
  const write = async <T>(timeoutMs: number, work: (writer: DatastoreWriter, signal: AbortSignal) => Promise<T>) =>
    withDatastoreWriter(datastore(), { clock, timeoutMs }, work);

  const controllers: Record<string, Controller> = {
    "status reports": new StatusReporter({
      ...context,
      hostname: node,
      settings: config,
      open: async () => openStatusStore(datastore(), { clock, logger }),
    }),
    "WireGuard keys": new WireguardKeys({
      ...context,
      publish: (family, publicKey) =>
        write(WRITE_TIMEOUT_MS, (writer, signal) => publishWireguardKey(writer, { node, family, publicKey, signal })),
    }),
  };
  if (config.TunnelAddresses === "Enabled")
    controllers["tunnel addresses"] = new TunnelAddresses({
      ...context,
      hostname: node,
      async reconcile() {
        if (datastore().usePodCIDR === true) return [];
        return write(RECONCILE_TIMEOUT_MS, (writer, signal) =>
          reconcileTunnelAddresses(writer, { node, signal, now: () => clock.nowMs() }),
        );
      },
    });
  const isPaused = (): boolean => context.settings.current.values.EnforcementPaused;
  if (config.CNIConfDir !== "")
    controllers["CNI"] = new CniController({ ...context, hadRules: context.hasRules(), isPaused });
  return controllers;
}
