// Runs many calls with a bounded number in flight.

/** Enough to fill several batches at once. */
const MAX_IN_FLIGHT = 512;

/**
 * Returns the results of `call` in the order of the items. After an error, it starts no further
 * calls, waits for those in flight, and throws that error.
 */
export async function mapConcurrently<T, R>(
  items: readonly T[],
  call: (item: T) => Promise<R>,
): Promise<R[]> {
  const results = new Array<R>(items.length);
  const remaining = items.entries();
  const errors: unknown[] = [];
  await Promise.all(Array.from({ length: Math.min(items.length, MAX_IN_FLIGHT) }, async () => {
    try {
      for (const [index, item] of remaining) {
        if (errors.length > 0) break;
        results[index] = await call(item);
      }
    } catch (error) {
      errors.push(error);
    }
  }));
  if (errors.length > 0) throw errors[0];
  return results;
}
