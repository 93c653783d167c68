import { typhaKill } from "../typha-kill.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(typhaKill);
