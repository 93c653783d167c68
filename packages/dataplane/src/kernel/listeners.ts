/** A list of callbacks that are invoked synchronously, in registration order. */
export class Listeners<T> {
  readonly #callbacks: ((value: T) => void)[] = [];

  add(callback: (value: T) => void): void {
    this.#callbacks.push(callback);
  }

  notify(value: T): void {
    for (const callback of this.#callbacks) callback(value);
  }
}
