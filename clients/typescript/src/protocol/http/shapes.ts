/** Whether the body of a success has the form that the route returns. A 204 has the body `undefined`. */
export type Shape = (body: unknown) => boolean;

export function objectWith(field: string): Shape {
  return (body) => typeof body === 'object' && body !== null && field in body;
}

export function listOf(length: number, field: string): Shape {
  return (body) => Array.isArray(body) && body.length === length && body.every(objectWith(field));
}
