import { direct } from "../direct.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(direct);
