import { agentChaos } from "../agent-chaos/scenario.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(agentChaos);
