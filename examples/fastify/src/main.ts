import { pool } from './db.js';
import { server } from './server.js';

server.addHook('onClose', () => pool.end());
for (const signal of ['SIGTERM', 'SIGINT']) process.on(signal, () => void server.close());

console.log('listening on', await server.listen({ host: '127.0.0.1', port: Number(process.env.PORT ?? 3000) }));
