// A doubly linked list, for collections that every call enters and leaves.
//
// A long-lived `Set` is much slower for this: V8 chains its discarded hash tables, which makes
// their entries survive the collection of the young generation.

/** An item's place in a list. */
export class Link<T> {
  readonly item: T;
  previous: Link<T> = this;
  next: Link<T> = this;

  constructor(item: T) {
    this.item = item;
  }

  get isLinked(): boolean {
    return this.next !== this;
  }

  /** Takes the item out of its list, if it is in one. */
  remove(): void {
    this.previous.next = this.next;
    this.next.previous = this.previous;
    this.previous = this.next = this;
  }
}

export class List<T> {
  /** The list is a ring through this link, which has no item. */
  readonly #ends = new Link(undefined as T);

  get first(): T | undefined {
    return this.#ends.next.item;
  }

  get hasSeveral(): boolean {
    return this.#ends.next !== this.#ends.previous;
  }

  push(item: T): Link<T> {
    return insertAfter(this.#ends.previous, new Link(item));
  }

  /** Makes the link the last one, whether or not it is in a list. */
  moveToEnd(link: Link<T>): void {
    link.remove();
    insertAfter(this.#ends.previous, link);
  }

  unshift(item: T): Link<T> {
    return insertAfter(this.#ends, new Link(item));
  }

  shift(): T | undefined {
    const link = this.#ends.next;
    link.remove();
    return link.item;
  }

  /** The list must not change during the iteration. */
  *[Symbol.iterator](): Iterator<T> {
    for (let link = this.#ends.next; link !== this.#ends; link = link.next) yield link.item;
  }
}

function insertAfter<T>(previous: Link<T>, link: Link<T>): Link<T> {
  link.previous = previous;
  link.next = previous.next;
  previous.next = link.next.previous = link;
  return link;
}
