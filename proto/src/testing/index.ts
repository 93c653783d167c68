export { testFlow, testPeer, testRecord } from "./flows.ts";
