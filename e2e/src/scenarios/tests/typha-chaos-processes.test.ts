import { typhaChaosProcesses } from "../typha-chaos-processes.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(typhaChaosProcesses);
