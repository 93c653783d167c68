import { soak } from "../soak/scenario.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(soak);
