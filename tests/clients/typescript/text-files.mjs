// The encodings of the files that the library and its command read.
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { readTextFile } from '../../dist/base/text-file.js';
import { broker, CLI, createFolder } from './support.mjs';

const TEXT = 'caf\u00e9 \u{1f41d}\n';
const MARKED = `\ufeff${TEXT}`;

function utf32le(text) {
  return Buffer.from(Uint32Array.from(text, (each) => each.codePointAt(0)).buffer);
}

export default function () {
  it('reads UTF-8, and the encoding that a byte order mark names', (t) => {
    const folder = createFolder(t);
    const utf16le = (text) => Buffer.from(text, 'utf16le');
    const files = [TEXT, MARKED, utf16le(MARKED), utf16le(MARKED).swap16(), utf32le(MARKED), utf32le(MARKED).swap32()];
    for (const content of files) assert.equal(readTextFile(folder.write('text', content)), TEXT);
  });

  it('names the encoding in which a file is not valid', (t) => {
    const folder = createFolder(t);
    const files = {
      'UTF-8': Buffer.from('caf\u00e9', 'latin1'),
      'UTF-16LE': Buffer.from(MARKED, 'utf16le').subarray(0, -1),
      'UTF-32LE': utf32le(MARKED).subarray(0, -1),
    };
    for (const [encoding, content] of Object.entries(files)) {
      const path = folder.write('text', content);
      assert.throws(() => readTextFile(path), { message: `${path} is not valid ${encoding}; save it as UTF-8` });
    }
  });

  it('rejects a secret or a certificate that is not UTF-8', async (t) => {
    const folder = createFolder(t);
    const path = folder.write('text', Buffer.from('caf\u00e9', 'latin1'));
    const worker = [...CLI, 'worker', '--queue', 'queue', '--http', broker.url];
    for (const command of [
      folder.run([...worker, '--secret-file', path]),
      folder.run(worker, { QUEEN_CA_FILE: path }),
    ]) {
      assert.notEqual(await command.exit(), 0);
      assert.match(command.output, /text is not valid UTF-8; save it as UTF-8/);
    }
  });
}
