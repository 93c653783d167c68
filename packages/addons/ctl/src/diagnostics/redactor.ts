import { isObject } from "@bulrush/model";

const REDACTED = "[redacted]";
const SECRET_WORD = String.raw`(?:passw(?:or)?d|passphrase|secret|token|credentials?|authorization|(?:api|access|private)[_-]?key)`;
const SECRET_NAME = new RegExp(String.raw`${SECRET_WORD}|(?:^|_|ETCD)KEY$|DATABASEURL$`, "i");
/** Fields that name a secret without containing it. */
const REFERENCE_NAME = /(?:file|path|dir|secretName)$/i;
/** The variables that configure Bulrush. The value of any other variable could be anything, and is removed. */
const SETTING_NAME = /^(?:FELIX|TYPHA|MANAGER|BULRUSH|CALICO|DATASTORE|ETCD|K8S|KUBERNETES|USE_POD|NODE)_|^NODENAME$/;
/** Copies of an object's fields as text, in which names and values cannot be told apart. */
const DROPPED_FIELDS = new Set(["managedFields", "kubectl.kubernetes.io/last-applied-configuration"]);
/** Removing a shorter value wherever it occurs would garble unrelated text. */
const MIN_SEARCHED_LENGTH = 6;

/** Patterns of credentials in free text. The first group, which may be empty, is kept. */
const PATTERNS: readonly RegExp[] = [
  /()-----BEGIN [A-Z ]*PRIVATE KEY-----[^]*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)/g,
  // A base64-encoded PEM block, and a JSON Web Token.
  /()LS0tLS1CRUdJTi[\w+/=]+/g,
  /()\beyJ[\w-]+\.[\w-]+\.[\w-]*/g,
  /(\b(?:Bearer|Basic) +)(?!token\b|realm\b)[\w.~+/=-]+/g,
  /(:\/\/)[^\s/"]+(?=@)/g,
  new RegExp(String.raw`(${SECRET_WORD}(?:\\?"? ?=|\\?": ?|: ) ?)(?:\\?"[^"\n]*"|'[^'\n]*'|[^\s"',&]+)`, "gi"),
];

/** Removes credentials from diagnostics. A value removed from an object is also removed from all later text. */
export class Redactor {
  readonly #secrets = new Set<string>();

  /** Returns a copy of a JSON value without credentials. */
  value(value: unknown): unknown {
    if (typeof value === "string") return this.text(value);
    if (Array.isArray(value))
      return value.map((item: unknown, index) => {
        const previous: unknown = value[index - 1];
        const isOptionValue = typeof previous === "string" && /^-[\w-]+$/.test(previous) && isSecretName(previous);
        return isOptionValue ? this.#remove(item) : this.value(item);
      });
    if (!isObject(value)) return value;
    // Environment variables and HTTP headers are name-value pairs.
    const { name, value: text } = value;
    if (typeof name === "string" && typeof text === "string") {
      if (isSecretName(name)) return { name, value: this.#remove(text) };
      if (!SETTING_NAME.test(name)) return { name, value: REDACTED };
    }
    const fields = Object.entries(value).filter(([key]) => !DROPPED_FIELDS.has(key));
    return Object.fromEntries(
      fields.map(([key, field]) => [
        key,
        typeof field === "string" && key !== "key" && isSecretName(key) ? this.#remove(field) : this.value(field),
      ]),
    );
  }

  text(text: string): string {
    let result = text;
    for (const secret of this.#secrets) result = result.replaceAll(secret, REDACTED);
    for (const pattern of PATTERNS) result = result.replaceAll(pattern, `$1${REDACTED}`);
    return result;
  }

  #remove(secret: unknown): string {
    if (typeof secret === "string" && secret.length >= MIN_SEARCHED_LENGTH) this.#secrets.add(secret);
    return REDACTED;
  }
}

function isSecretName(name: string): boolean {
  return SECRET_NAME.test(name) && !REFERENCE_NAME.test(name);
}
