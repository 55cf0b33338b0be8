import { DBOS } from '@dbos-inc/dbos-sdk';

/** @param {string} database */
export function configure(database) {
  const telemetry = { enableOTLP: false, tracingEnabled: false, runAdminServer: false };
  const logger = { debug() {}, info() {}, warn: console.error, error: console.error }; // standard output has the events
  // DBOS needs a host in the URL, so the socket's directory moves there.
  const [, directory] = database.split('?host=');
  const systemDatabaseUrl = `postgresql://queen@${directory.replaceAll('/', '%2F')}/queen`;
  DBOS.setConfig({ name: 'bench', systemDatabaseUrl, logger, ...telemetry });
}
