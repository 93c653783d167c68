import { record } from "../record/scenario.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(record);
