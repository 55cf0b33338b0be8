import { once } from 'node:events';
import { connect, createServer } from 'node:net';

/**
 * A link to a broker that loses responses: `lose(n)` forwards the next n requests and cuts the
 * connection instead of passing the response on.
 */
export class LossyLink {
  static async to(url) {
    const link = new LossyLink();
    const { hostname, port } = new URL(url);
    link.left = 0;
    link.lost = 0;
    link.connections = 0;
    link.server = createServer((client) => {
      link.connections += 1;
      const broker = connect(port, hostname);
      const end = () => {
        client.destroy();
        broker.destroy();
      };
      for (const socket of [client, broker]) socket.on('error', end).on('close', end);
      client.on('data', (chunk) => broker.write(chunk));
      broker.on('data', (chunk) => {
        if (link.left > 0) {
          link.left -= 1;
          link.lost += 1;
          end();
        } else {
          client.write(chunk);
        }
      });
    });
    link.server.listen(0, '127.0.0.1');
    await once(link.server, 'listening');
    link.url = `http://127.0.0.1:${link.server.address().port}`;
    return link;
  }
  lose(responses) {
    this.left = responses;
  }
  close() {
    this.server.close();
  }
}
