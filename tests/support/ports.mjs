import { once } from 'node:events';
import { connect, createServer } from 'node:net';

/**
 * Ports for servers that must know them before they start. Each is the local port of a connection
 * that stays open, so the kernel gives it to no other socket, but a server can listen on it.
 */
export async function freePorts(count) {
  const server = createServer((socket) => socket.unref())
    .listen(0, '127.0.0.1')
    .unref();
  await once(server, 'listening');
  const options = { host: '127.0.0.1', port: server.address().port, localAddress: '127.0.0.1' };
  const sockets = Array.from({ length: count }, () => connect(options));
  await Promise.all(sockets.map((socket) => once(socket, 'connect')));
  return sockets.map((socket) => socket.unref().localPort);
}
