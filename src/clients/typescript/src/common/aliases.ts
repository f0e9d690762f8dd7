// Translates between standard names and the older ones, which released programs and the nodes use.
import { conflictingNames } from "./errors.js";

type Fields = Record<string, unknown>;

/** Returns whether the caller has set an option. A name from `addStandard` does not count. */
export function isGiven(options: object, name: string): boolean {
  return (options as Fields)[name] !== undefined &&
    Object.getOwnPropertyDescriptor(options, name)?.enumerable !== false;
}

export class Aliases {
  readonly #pairs: [standard: string, older: string][];
  readonly #accessors: [standard: string, accessor: PropertyDescriptor][];

  /** `names` maps each standard name to its older name. */
  constructor(names: Record<string, string>) {
    this.#pairs = Object.entries(names);
    this.#accessors = this.#pairs.map(([standard, older]) => [standard, {
      enumerable: false,
      get(this: Fields) { return this[older]; },
      set(this: Fields, value: unknown) { this[older] = value; },
    }]);
  }

  /**
   * Returns the options with only the older names, and copies them if necessary. Throws
   * `bad_argument` if an option is given under both of its names.
   */
  toOlder<T extends object>(options: T): T {
    let fields = options as Fields;
    for (const [standard, older] of this.#pairs) {
      if (!isGiven(fields, standard)) continue;
      if (fields[older] !== undefined) throw conflictingNames(standard, older);
      fields = { ...fields, [standard]: undefined, [older]: fields[standard] };
    }
    return fields as T;
  }

  /** Returns a copy of a result that has only the standard names. */
  toStandard(result: object): object {
    return Object.fromEntries(Object.entries(result).map(([name, value]) =>
      [this.#pairs.find(([, older]) => older === name)?.[0] ?? name, value]));
  }

  /**
   * Adds the standard names to a result. They are not enumerable, because a released program may
   * copy the result, change a field under its older name, and pass the copy as options.
   */
  addStandard<T extends object>(result: T): T {
    for (const [name, accessor] of this.#accessors) Object.defineProperty(result, name, accessor);
    return result;
  }
}

export const IDEMPOTENCY_KEY = new Aliases({ idempotencyKey: "key" });
