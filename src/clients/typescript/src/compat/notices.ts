// Recognizes the overdue notices with which a node of 0.6.0 takes an entry from a live handler.

/**
 * Returns whether an item of a poll's `work` is such a notice. The client must not reply, because
 * the entry would then run twice at once. The ticket of a run's notice begins with "0.".
 */
export function isEntryNotice(work: { ticket: string; entry?: object; runner?: string }): boolean {
  return !work.entry && !work.runner && !work.ticket.startsWith("0.");
}
