// A process can load several copies of this package, as Next.js does, and share objects among them.

/**
 * @internal Makes `instanceof type` true for the instances of every copy of the class. `name` must
 * stay the same in all versions. A subclass still matches only its own instances.
 */
export function brand(type: { prototype: object }, name: string): void {
  const key = Symbol.for(`coterie.${name}`);
  Object.defineProperty(type.prototype, key, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      if (typeof value !== "object" || value === null) return false;
      try {
        return key in (Object(Object.getPrototypeOf(value)) as object);
      } catch {
        return false; // A handler can throw any value, even a revoked proxy.
      }
    },
  });
}
