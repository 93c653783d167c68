import { COMMANDS } from "./commands.ts";
import { SHAPES } from "./shapes.ts";

/** The starts of the daemons, and the commands of bulrushctl. */
const PROGRAMS: readonly string[] = ["typha", "agent", ...Object.keys(COMMANDS)];

const QUICK_SHAPES = ["policies-in-namespace", "tiers"];
const QUICK_PROGRAMS = ["typha", "agent", "validate", "explain"];

/** The values of `--case`. */
export const CASES: readonly string[] = [...Object.keys(SHAPES), ...PROGRAMS];

/** Returns what a run measures. `only` names one shape or one program, and `quick` shortens the lists that it leaves. */
export function selectCases(
  only: string | undefined,
  quick: boolean,
): Record<"shapes" | "programs", readonly string[]> {
  const select = (all: readonly string[], short: readonly string[]): readonly string[] => {
    if (only !== undefined && all.includes(only)) return [only];
    return quick ? short : all;
  };
  return { shapes: select(Object.keys(SHAPES), QUICK_SHAPES), programs: select(PROGRAMS, QUICK_PROGRAMS) };
}
