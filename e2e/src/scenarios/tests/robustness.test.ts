import { robustness } from "../robustness/scenario.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(robustness);
