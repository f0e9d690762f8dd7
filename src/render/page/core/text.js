// Makes users' bytes readable. Nothing here depends on the document.

// These are control characters other than tabs and line feeds, characters that are invisible or reorder the text, and
// the lone surrogates that stand for invalid bytes. The pattern captures each run of them.
// eslint-disable-next-line no-control-regex
export const unprintable = /([\0-\x08\x0b-\x1f\x7f-\x9f\u200b\u2028-\u202e\u2060\u2066-\u2069\ufeff\u{dc80}-\u{dcff}]+)/u;

function escapeCharacter(character) {
  const code = character.charCodeAt(0), digits = code.toString(16).padStart(4, '0');
  return character === '\r' ? '\\r' : code < 0x80 || digits.startsWith('dc') ? `\\x${digits.slice(2)}` : `\\u${digits}`;
}

/// Splits a string into printable text, at the even positions, and escape sequences such as \x00, at the odd ones.
export const escapedParts = text => text.split(unprintable).map((part, i) => (i % 2 ? part.replace(/./gs, escapeCharacter) : part));
export const escaped = text => escapedParts(text).join('');

/// Decodes hexadecimal digits as UTF-8. An invalid byte becomes a lone surrogate, which is shown as \xNN.
export const decodeHex = hex => hex.replace(/(?:[0-7].)+|[cd].[89ab].|e.(?:[89ab].){2}|f.(?:[89ab].){3}|../g, sequence => {
  try {
    return decodeURIComponent(sequence.replace(/../g, '%$&'));
  } catch {
    return sequence.replace(/../g, byte => String.fromCharCode(0xdc00 + parseInt(byte, 16)));
  }
});

/// Removes colour codes and other terminal commands from a program's output, and starts a line at each carriage return.
// eslint-disable-next-line no-control-regex
export const logText = text => text?.replace(/\x1b(?:\[[0-?]*[ -/]*[@-~]|\([A-Z])/g, '').replace(/\r\n?/g, '\n');

/// Restores the line endings of `original`, which a text area has replaced with line feeds.
/// An unchanged line keeps its own ending, and any other line gets that of the line whose place it takes.
export function withLineEndings(edited, original) {
  const endings = original.match(/\r\n?|\n/g) ?? [], oldLines = original.split(/\r\n?|\n/);
  const unmatched = Map.groupBy([...endings.keys()].reverse(), i => oldLines[i]);
  const lines = edited.split('\n'), shift = oldLines.length - lines.length;
  const lastChange = lines.findLastIndex((line, i) => line !== oldLines[i + shift]);
  let position = -1, ending = '';
  return lines.slice(0, -1).map((line, i) => {
    position = i > lastChange ? i + shift : unmatched.get(line)?.pop() ?? Math.min(position + 1, endings.length - 1);
    const wanted = endings[position] ?? '\n';
    // An empty line would vanish if its line feed followed a carriage return.
    if (line || ending !== '\r' || wanted !== '\n') ending = wanted;
    return line + ending;
  }).join('') + lines.at(-1);
}
