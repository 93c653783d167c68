const SECRET_NAME = /passw(or)?d|secret|token|credential|private_?key$|api_?key$|^authorization$|bearer|psk$/i;

/** Placeholder that replaces a secret in the log. */
export const REDACTED = "(redacted)";

/** Returns whether a field name suggests a secret that must not be logged. Names of file paths are exempt. */
export function isSecretName(name: string): boolean {
  return SECRET_NAME.test(name) && !/(file|path)$/i.test(name);
}
