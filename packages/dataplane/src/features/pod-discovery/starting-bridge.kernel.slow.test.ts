import { kernelTests } from "@bulrush/testkit";
import { startingPodsSuite } from "../../testing/starting-pods-suite.ts";

kernelTests(import.meta.filename, () => startingPodsSuite("bridge"));
