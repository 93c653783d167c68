import { largePolicies } from "../large-policies/scenario.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(largePolicies);
