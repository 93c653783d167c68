import { agentKill } from "../agent-kill.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(agentKill);
