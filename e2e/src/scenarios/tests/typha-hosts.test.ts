import { typhaHosts } from "../typha-hosts.ts";
import { scenarioTest } from "./scenario-test.ts";

scenarioTest(typhaHosts);
