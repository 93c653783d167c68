import { versionSkew } from "../version-skew.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(versionSkew);
