import { coldStart } from "../cold-start.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(coldStart);
