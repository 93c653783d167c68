import { agentChaos } from "../agent-chaos.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(agentChaos);
