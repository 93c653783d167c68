import { policyOnly } from "../policy-only.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(policyOnly);
