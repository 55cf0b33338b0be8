// The version of the library. tools/version writes it.
export const VERSION = '0.9.0';
