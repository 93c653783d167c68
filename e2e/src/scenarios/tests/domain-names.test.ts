import { domainNames } from "../domain-names.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(domainNames);
