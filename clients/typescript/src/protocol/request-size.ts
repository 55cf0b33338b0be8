// The size of a worker's requests. It stays below the 1 MiB that nginx accepts by default.
export const MAX_ITEMS = 1000;
export const MAX_CHARACTERS = 2 ** 18;

/** Removes as many items from the start of `unsent` as one request holds, and at least one. */
export function takeBatch<Item>(unsent: Item[], lengthOf: (item: Item) => number, maxLength = MAX_CHARACTERS): Item[] {
  let length = 0;
  const end = unsent.findIndex((item, index) => index === MAX_ITEMS || (length += lengthOf(item)) > maxLength);
  return unsent.splice(0, end < 0 ? unsent.length : Math.max(end, 1));
}

/** The broker rejects a whole request for one invalid item, and a proxy for its size. The other items must not fail. */
export async function sendHalves<Item>(batch: Item[], send: (half: Item[]) => Promise<void>): Promise<void> {
  await send(batch.slice(0, batch.length >> 1));
  await send(batch.slice(batch.length >> 1));
}
