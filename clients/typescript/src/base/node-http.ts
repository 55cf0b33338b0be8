// An `import` of node:http reads its lazy property `WebSocket`, which loads all of undici. That takes a third of a
// worker's start, and the library never uses it.
export const http = process.getBuiltinModule('node:http');
