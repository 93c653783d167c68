/** Clients for the HTTP endpoints of a process on 127.0.0.1. All reject if the port is not open. */
import type { ClientView, StatusView } from "@bulrush/proto/admin";
import type { FlowQuery, FlowRecord } from "@bulrush/proto/flows";

function get(port: number, path: string): Promise<Response> {
  return fetch(`http://127.0.0.1:${port}${path}`);
}

export async function fetchReadiness(port: number): Promise<{ readonly ready: boolean; readonly text: string }> {
  const response = await get(port, "/readiness");
  return { ready: response.ok, text: await response.text() };
}

export async function fetchMetricLines(port: number, prefix: string): Promise<string[]> {
  const page = await (await get(port, "/metrics")).text();
  return page.split("\n").filter((line) => line.startsWith(prefix));
}

/** @param series The metric's name and labels, exactly as exposed. */
export async function fetchMetric(port: number, series: string): Promise<number | undefined> {
  const [line] = await fetchMetricLines(port, `${series} `);
  return line === undefined ? undefined : Number(line.slice(series.length));
}

export async function fetchStatus(port: number): Promise<StatusView> {
  return (await (await get(port, "/api/v1/status")).json()) as StatusView;
}

export async function fetchClients(port: number): Promise<readonly ClientView[]> {
  return ((await (await get(port, "/api/v1/clients")).json()) as { clients: ClientView[] }).clients;
}

export async function fetchFlows(port: number, query: FlowQuery): Promise<FlowRecord> {
  const request = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(query) };
  const response = await fetch(`http://127.0.0.1:${port}/api/v1/flows`, request);
  if (!response.ok) throw new Error(`Failed to query flows: ${await response.text()}`);
  return (await response.json()) as FlowRecord;
}
