import { migration } from "../migration/scenario.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(migration);
