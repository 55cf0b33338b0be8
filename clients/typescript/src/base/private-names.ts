// The warning about a name of another package that is not as this library expects. clients/README.md lists the names.

export function changedName(name: string, consequence: string): string {
  return `${name} is missing or has changed, so ${consequence}; a newer queen-broker may support this version`;
}
