// Remembers the highest number that each client has seen for a key, in bounded memory.

const MAX_KEYS = 10_000;

export class Watermarks {
  /** The keys of each client, least recently used first. */
  readonly #clients = new WeakMap<object, Map<string, number>>();

  /** Records a number, and returns the highest one for the key, or 0 if there is none. */
  raise(client: object, key: string, number = 0): number {
    const marks = this.#clients.getOrInsertComputed(client, () => new Map());
    const highest = Math.max(marks.get(key) ?? 0, number);
    marks.delete(key);
    if (highest > 0) marks.set(key, highest);
    if (marks.size > MAX_KEYS) marks.delete(marks.keys().next().value ?? key);
    return highest;
  }

  forget(client: object, key: string): void {
    this.#clients.get(client)?.delete(key);
  }
}
