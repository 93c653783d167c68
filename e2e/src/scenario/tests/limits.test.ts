import { limits } from "../limits.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(limits);
