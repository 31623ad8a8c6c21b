'use strict';
// Runs the calls of scripts/overload/pools, whose README has the protocol. The argument is "knex" or "sequelize".

const { createInterface } = require('node:readline');
const { knex } = require('knex');
const { Sequelize } = require('sequelize');

const host = '127.0.0.1';
const poolSize = 10;

/** @typedef {{ port: number, database: string, user: string, password: string, appName: string }} Endpoint */
/** @typedef {(connection: unknown) => void} OnConnect */
/** @typedef {(statements: string[], id: number, inTransaction: boolean) => Promise<void>} Run */

/** @type {Record<string, (endpoint: Endpoint, onConnect: OnConnect) => Run>} */
const frameworks = {
  knex({ port, database, user, password, appName }, onConnect) {
    const db = knex({
      client: 'mssql',
      connection: { server: host, port, database, user, password, options: { appName, encrypt: false } },
      log: { warn() {}, error() {} }, // they would write to the standard output
      pool: {
        max: poolSize,
        afterCreate(/** @type {unknown} */ connection, /** @type {() => void} */ done) {
          onConnect(connection);
          done();
        },
      },
    });
    return async (statements, id, inTransaction) => {
      const run = async (/** @type {import('knex').Knex} */ on) => {
        for (const text of statements) await on.raw(text.replace('@id', '?'), [id]);
      };
      await (inTransaction ? db.transaction(run) : run(db));
    };
  },

  sequelize({ port, database, user, password, appName }, onConnect) {
    const db = new Sequelize(database, user, password, {
      dialect: 'mssql',
      host,
      port,
      dialectOptions: { options: { appName, encrypt: false } },
      logging: false,
      pool: { max: poolSize },
      hooks: { afterConnect: onConnect },
    });
    return async (statements, id, inTransaction) => {
      const run = async (/** @type {import('sequelize').Transaction | null} */ transaction) => {
        for (const text of statements) await db.query(text.replace('@id', '$1'), { bind: [id], transaction });
      };
      await (inTransaction ? db.transaction(run) : run(null));
    };
  },
};

/** A framework's pool. The frameworks have no timeout for one statement, so the latest call sets that of all connections. */
class Pool {
  timeoutSeconds = 0;

  /** @param {Endpoint} endpoint */
  constructor(endpoint) {
    this.run = frameworks[process.argv[2]](endpoint, (connection) => {
      const { options } = /** @type {import('tedious').Connection} */ (connection).config;
      Object.defineProperty(options, 'requestTimeout', { get: () => 1000 * this.timeoutSeconds });
    });
  }
}

/** @typedef {Error & { code?: string, number?: number, parent?: Failure }} Failure */

/**
 * @param {Failure} failure
 * @returns {string}
 */
function describe(failure) {
  const { code, number, message } = failure.parent ?? failure;
  if (code === 'ETIMEOUT') return 'timeout';
  return number ? `error ${number}` : message.replace(/^.* - /s, '').replace(/\s+/g, ' '); // Knex begins with the statement
}

/** @type {Map<string, Pool>} */
const pools = new Map();

createInterface({ input: process.stdin })
  .on('line', async (line) => {
    const [id, endpoint, mode, timeout, ...statements] = line.split('\t');
    const pool = pools.get(endpoint) ?? new Pool(JSON.parse(endpoint));
    pools.set(endpoint, pool);
    pool.timeoutSeconds = Number(timeout);
    console.log(id, await pool.run(statements, Number(id), mode === 'transaction').then(() => 'ok', describe));
  })
  .on('close', () => process.exit(0));
