import { operations } from "../operations.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(operations);
