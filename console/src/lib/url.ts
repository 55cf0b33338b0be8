export type Params = Record<string, string | number | null | undefined>;

/** Returns "?a=1&b=2", without the empty parameters. */
export function query(params: Params): string {
  const search = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value != null && value !== '') search.set(name, String(value));
  }
  const text = search.toString();
  return text && `?${text}`;
}

/** A template tag for API paths that escapes each value. The path is relative, so a proxy can add a prefix. */
export function v1(parts: TemplateStringsArray, ...values: string[]): string {
  // Browsers resolve these even when escaped, so a crafted link could reach another route.
  const dots = values.find((value) => value === '.' || value === '..');
  if (dots) throw new Error(`A browser cannot use “${dots}” in a path.`);
  return `api/v1/${String.raw(parts, ...values.map(encodeURIComponent))}`;
}
