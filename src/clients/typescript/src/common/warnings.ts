// Process warnings that a repeated call must not repeat.

const MAX_WARNINGS = 1_000;
const warned = new Set<string>();

/** Emits a process warning, unless the same message or too many others have been emitted. */
export function warnOnce(message: string, type: string): void {
  if (warned.has(message) || warned.size >= MAX_WARNINGS) return;
  warned.add(message);
  process.emitWarning(message, type);
}
