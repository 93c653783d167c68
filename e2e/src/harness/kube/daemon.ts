import { waitFor } from "@bulrush/testkit";
import { type Env, Program } from "../program.ts";

interface DaemonOptions {
  readonly program: string;
  readonly args: readonly string[];
  readonly env?: Env;
  readonly logFile: string;
  /** Readiness check. A rejection counts as not ready. */
  readonly isReady: () => Promise<boolean>;
}

/** A third-party server that a test can pause, kill and restart. It does not keep this process alive. */
export class Daemon {
  readonly #options: DaemonOptions;
  #process: Program | undefined;

  private constructor(options: DaemonOptions) {
    this.#options = options;
  }

  /** Starts the server and waits until it is ready. */
  static async start(options: DaemonOptions): Promise<Daemon> {
    const daemon = new Daemon(options);
    await daemon.restart();
    return daemon;
  }

  /** The server's process ID, or 0 if it is not running. */
  get pid(): number {
    return this.#process?.isRunning === true ? this.#process.pid : 0;
  }

  get isRunning(): boolean {
    return this.pid !== 0;
  }

  async kill(): Promise<void> {
    await this.#process?.stop("SIGKILL");
  }

  /** Kills the server if it is running, starts it and waits until it is ready. */
  async restart(): Promise<void> {
    await this.kill();
    const { program, isReady } = this.#options;
    this.#process = new Program(program, this.#options);
    this.#process.child.unref();
    await waitFor(`${program} is ready`, isReady, {
      ...this.#process.whileRunning,
      timeoutMs: 240_000,
      intervalMs: 50,
    });
  }

  /** Freezes the server. Its connections stay open. */
  pause(): void {
    this.#process?.child.kill("SIGSTOP");
  }

  resume(): void {
    this.#process?.child.kill("SIGCONT");
  }
}
