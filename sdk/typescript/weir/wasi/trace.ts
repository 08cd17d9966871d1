// Turns places in the bundle into places in the author's files. `tools/places.mjs` writes the table.

/** From this column of a bundle's line on, the code comes from this line of a file. */
type Place = [column: number, file: number, line: number];

interface Table {
  /** Null for the SDK's own files. */
  files: (string | null)[];
  lines: Place[][];
}

/** The table as JSON. The build puts it at the end of the bundle. */
declare const weirPlaces: string | undefined;
let table: Table | undefined;

/** The frames of a stack trace that lie in the author's files and libraries. */
export function trace(error: Error): string {
  const stack = String(error.stack ?? '');
  if (typeof weirPlaces !== 'string') return stack;
  table ??= JSON.parse(weirPlaces) as Table;
  const frames: string[] = [];
  for (const [, name, line, column] of stack.matchAll(/^ +at (.*) \(.*:(\d+):(\d+)\)$/gm)) {
    const places = table.lines[Number(line) - 1] ?? [];
    const place = places.findLast(([start]) => start < Number(column)) ?? places[0];
    const file = place && table.files[place[1]];
    if (file) frames.push(`    at ${name} (${file}:${place[2]})`);
  }
  return frames.join('\n');
}
