import { oracleKernel } from "../oracle-kernel.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(oracleKernel);
