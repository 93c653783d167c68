import { CalcDriver, type CalcDriverEvents } from "../graph/calc-driver.ts";
import type { AgentListener } from "../listener.ts";
import { type RestartableSource, restartableSource } from "../source/restartable-source.ts";
import type { SourceFactory } from "../source/source.ts";
import type { StateStore } from "../state/state-store.ts";
import { DataplaneStage, type DataplaneStageOptions } from "./dataplane-stage.ts";
import { ValidationStage } from "./validation-stage.ts";

interface PipelineOptions extends DataplaneStageOptions {
  readonly source: SourceFactory;
  readonly state?: StateStore | undefined;
  readonly listeners: readonly AgentListener[];
  readonly graphEvents: CalcDriverEvents;
}

/** The stages, in the order in which an update passes through them. */
export interface Pipeline {
  readonly source: RestartableSource;
  readonly validation: ValidationStage;
  readonly graph: CalcDriver;
  readonly dataplane: DataplaneStage;
}

/**
 * Connects the stages that take an update to the kernel. Nothing flows until the source is started.
 *
 * ```
 *  source ─> validation ─> graph ─> dataplane
 * ```
 *
 * Each stage is given the next one, so they are created from the last to the first.
 */
export function createPipeline(options: PipelineOptions): Pipeline {
  const { clock, graphEvents, listeners, settings, validator } = options;
  let connection = { connected: true, mayMissPods: false };
  const isSourceInSync = (): boolean => connection.connected && graph.status === "in-sync";

  const dataplane: DataplaneStage = new DataplaneStage(options, {
    freshness: () => ({
      isInSync: isSourceInSync() && !graph.isBehindSource,
      isStale: !isSourceInSync() || connection.mayMissPods,
    }),
    replacedByStaged: () => graph.lookups.replacedByStaged,
  });

  const graph: CalcDriver = new CalcDriver({
    hostname: settings.current.values.FelixHostname,
    clock,
    store: options.state,
    begin: (contents) => dataplane.begin(contents),
    events: {
      ...graphEvents,
      onStatus(status) {
        dataplane.onUpstreamChange();
        graphEvents.onStatus?.(status);
      },
    },
  });

  const validation = new ValidationStage({ validator, listeners, next: graph });

  const source = restartableSource(options.source, validation, {
    async onServers(role, servers) {
      for (const listener of listeners) await listener.onServers?.(role, servers);
    },
    onAddressNotices(notices) {
      for (const listener of listeners) listener.onAddressNotices?.(notices);
      graph.onAddressNotices(notices);
    },
    onConnectionChange({ connected, mayMissPods = false }) {
      connection = { connected, mayMissPods };
      dataplane.onUpstreamChange();
    },
    onDirectoryChange: () => dataplane.live?.republishStatus(),
  });

  return { source, validation, graph, dataplane };
}
