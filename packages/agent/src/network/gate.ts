import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { ensureFile } from "./files.ts";

/** The type and executable name of the CNI plugin that blocks new pods until policy is programmed. */
export const GATE_PLUGIN = "bulrush-gate";

const BOOT_ID = "/proc/sys/kernel/random/boot_id";

/**
 * Installs the CNI gate plugin, which blocks new pods until policy is programmed. It fails every CNI ADD until {@link
 * openGate} has written `gateFile` during the current boot.
 */
export function installGate(binDir: string, gateFile: string): Promise<void> {
  return ensureFile(join(binDir, GATE_PLUGIN), gateScript(gateFile), 0o755);
}

/**
 * Writes the boot ID to the file that the CNI gate plugin checks, which lets pods start until the next reboot. Like
 * kernel rules, the file stays valid across agent restarts. After a reboot, either the boot ID differs or, on nodes
 * that are containers, /run is empty.
 */
export async function openGate(gateFile: string): Promise<void> {
  await ensureFile(gateFile, await readFile(BOOT_ID), 0o644);
}

/**
 * Returns the shell script of the CNI plugin that delays new pods until the agent's rules are in the kernel. It
 * implements https://www.cni.dev/docs/spec/ version 1.1.0, and uses only shell builtins and, if present, sleep.
 */
function gateScript(gateFile: string): string {
  return `#!/bin/sh
# Chained CNI plugin installed by bulrush-agent. Delays new pods until the agent's rules are in the kernel.
LC_ALL=C
gate_file='${gateFile.replaceAll("'", `'\\''`)}'

config=
while IFS= read -r line || [ -n "$line" ]; do config=$config$line; done

# Sets value to the JSON text of the top-level member $1 of the configuration.
member() {
  rest=$config depth=0 key= value=
  while [ -n "$rest" ]; do
    case $rest in
      '"'*)
        token='"' rest=\${rest#?}
        while :; do
          part=\${rest%%[\\"\\\\]*}
          token=$token$part rest=\${rest#"$part"}
          case $rest in
            '"'*) token=$token'"' rest=\${rest#?}; break ;;
            '\\"'*) token=$token'\\"' rest=\${rest#??} ;;
            '\\\\'*) token=$token'\\\\' rest=\${rest#??} ;;
            '') return 1 ;;
            *) token=$token'\\' rest=\${rest#?} ;;
          esac
        done ;;
      [[:space:]]*) rest=\${rest#?}; continue ;;
      *) token=\${rest%"\${rest#?}"} rest=\${rest#?} ;;
    esac
    case $depth$token in
      '0{') depth=1; continue ;;
      1:) key=$value value=; continue ;;
      1, | '1}') [ "$key" = "\\"$1\\"" ] && return; key= value=; continue ;;
    esac
    case $token in
      '{' | '[') depth=$((depth + 1)) ;;
      '}' | ']') depth=$((depth - 1)) ;;
    esac
    value=$value$token
  done
  return 1
}

reply() {
  member cniVersion || value='"1.1.0"'
  printf '{"cniVersion":%s,%s}\\n' "$value" "$1"
}

fail() {
  reply "\\"code\\":$1,\\"msg\\":\\"$2\\""
  exit 1
}

is_open() {
  read -r opened <"$gate_file" && read -r boot <${BOOT_ID} && [ "$opened" = "$boot" ]
} 2>/dev/null

closed='Network policy is not enforced on this node yet. Check the readiness of its bulrush-agent pod.'
case $CNI_COMMAND in
  ADD)
    member prevResult && [ "$value" != null ] || fail 7 '${GATE_PLUGIN} must be chained after another plugin: no prevResult'
    # The wait is short because the runtime may hold a lock meanwhile. The kubelet retries a failed ADD.
    waited=0
    until is_open; do
      [ $((waited += 1)) -le 10 ] && sleep 1 2>/dev/null || fail 11 "$closed"
    done
    printf '%s\\n' "$value" ;;
  STATUS) is_open || fail 50 "$closed" ;;
  DEL | CHECK | GC) ;;
  VERSION) reply '"supportedVersions":["0.1.0","0.2.0","0.3.0","0.3.1","0.4.0","1.0.0","1.1.0"]' ;;
  *) fail 4 'CNI_COMMAND is missing or not supported' ;;
esac
`;
}
