import { randomKernel } from "../random-kernel.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(randomKernel);
