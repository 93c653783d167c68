import { soak } from "../soak.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(soak);
