import { limits } from "../limits/scenario.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(limits);
