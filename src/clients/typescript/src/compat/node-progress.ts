// The entries that a named instance has processed with its node's cursor, before the cluster had
// sessions. Its own cursor starts at the oldest entry, and skips them.

/** Further batches are not remembered, and are therefore delivered again. */
const MAX_RANGES = 10_000;

interface JournalEntry {
  id: number;
}

export class NodeProgress {
  /** Ascending ranges of ids. Other clients may have taken the entries between them. */
  readonly #ranges: { first: number; last: number }[] = [];

  /** Records that a batch was processed up to the id `last`, if that is set. */
  add(batch: JournalEntry[], last: number | undefined): void {
    const first = batch[0]?.id;
    if (first === undefined || last === undefined) return;
    const previous = this.#ranges.at(-1);
    if (previous && first <= previous.last + 1) previous.last = Math.max(previous.last, last);
    else if (this.#ranges.length < MAX_RANGES) this.#ranges.push({ first, last });
  }

  /**
   * Returns the id up to which a page is already processed, if its first entry is. Otherwise, it
   * forgets all ranges, because skipping later entries would change their order for the handler.
   */
  skip(page: JournalEntry[]): number | undefined {
    let position: number | undefined;
    for (const { id } of page) {
      while (this.#ranges[0] && this.#ranges[0].last < id) this.#ranges.shift();
      const [range] = this.#ranges;
      if (!range || id < range.first) break;
      position = id;
    }
    if (page.length > 0 && position === undefined) this.#ranges.length = 0;
    return position;
  }
}
