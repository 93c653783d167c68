import { semanticsKernel } from "../semantics-kernel.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(semanticsKernel);
