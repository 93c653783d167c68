import { waitFor } from "@bulrush/testkit";
import { quote, type Sandbox } from "../../harness/real-cluster/sandbox.ts";
import { echoProgram } from "../../harness/real-cluster/tools.ts";

/** Every host and pod echoes on this port. */
export const PORT = 80;

/** A machine's own network namespace, or another one on that machine. */
export class Host {
  readonly name: string;
  readonly sandbox: Sandbox;
  readonly addresses: readonly string[];
  readonly #enter: readonly string[];

  constructor(name: string, sandbox: Sandbox, addresses: readonly string[], isNested = false) {
    this.name = name;
    this.sandbox = sandbox;
    this.addresses = addresses;
    this.#enter = isNested ? ["nsenter", `--net=/run/netns/${name}`] : [];
  }

  /** Runs a Bash script that stops at the first error, and returns its output. */
  shell(script: string): Promise<string> {
    return this.sandbox.run([...this.#enter, "bash", "--norc", "-euo", "pipefail", "-c", script]);
  }

  /** Starts a command that runs until the machine stops. Its output goes to `daemons.log`. */
  async daemon(command: string): Promise<void> {
    await this.shell(`${command} &>>daemons.log </dev/null &`);
  }

  /** Starts an echo server on a port, or on `ADDRESS:PORT`. */
  async serve(address: number | string): Promise<void> {
    await this.daemon(`${await echoProgram()} serve ${quote(String(address))}`);
  }

  /** Waits until a script succeeds. */
  async until(script: string): Promise<void> {
    await waitFor(`${this.name}: ${script}`, () => this.shell(script));
  }

  /** Creates a network namespace on this machine, with an echo server and no link. */
  async nest(name: string, addresses: readonly string[]): Promise<Host> {
    await this.shell(`ip netns add ${name}`);
    const host = new Host(name, this.sandbox, addresses, true);
    await host.shell("ip link set lo up; sysctl -q net.ipv6.conf.default.accept_dad=0");
    await host.serve(PORT);
    return host;
  }
}
