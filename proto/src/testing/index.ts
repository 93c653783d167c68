export { testFlow, testPeer, testRecord } from "./flows.ts";
export { testReport } from "./reports.ts";
