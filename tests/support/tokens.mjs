import { createHmac } from 'node:crypto';

/** The `auth.secret` of a broker that accepts these tokens. */
export const SECRET = 's'.repeat(32);

/** Returns a JWT that is signed with HS256. */
export function token(claims) {
  const signed = [{ alg: 'HS256' }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'));
  return `${signed.join('.')}.${createHmac('sha256', SECRET).update(signed.join('.')).digest('base64url')}`;
}
