// One request to the broker, repeated while the broker is busy or unreachable.
import { setTimeout as sleep } from 'node:timers/promises';

const url = process.env.QUEEN_URL || 'http://127.0.0.1:6632';
const attempts = 5;

/** Sends a POST, or a GET if there is no body. Returns the JSON response, or null. */
export async function call(path, body) {
  for (let attempt = 1; ; attempt += 1) {
    let response;
    try {
      response = await fetch(`${url}/api/v1/${path}`, {
        method: body ? 'POST' : 'GET',
        headers: { 'Content-Type': 'application/json' },
        body: JSON.stringify(body),
      });
      const text = await response.text();
      if (!response.ok) throw new Error(`status ${response.status}: ${text}`);
      return JSON.parse(text || 'null');
    } catch (error) {
      const permanent = response && !response.ok && ![429, 503].includes(response.status);
      if (permanent || attempt === attempts) throw error;
    }
    await sleep(1000 * attempt);
  }
}
