/** Makes a `using` declaration close `resource` at the end of its block. */
export function closing<T extends { close(): void }>(resource: T): T & Disposable {
  return Object.assign(resource, { [Symbol.dispose]: () => resource.close() });
}
