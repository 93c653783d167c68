import { typhaChaos } from "../typha-chaos.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(typhaChaos);
