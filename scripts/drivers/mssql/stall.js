// @ts-check
'use strict';
// The commands of the case stall/node-mssql.

const { stallCase, timeout } = require('../nodelib/stall.js');
const { config, sql } = require('./client.js');

/** @param {object} endpoint */
async function connect(endpoint) {
  // The pool has one connection. Its validation query would wait in place of the statement.
  const pool = await new sql.ConnectionPool({ ...config(endpoint), validateConnection: false }).connect();
  pool.on('error', () => {}); // a closed connection; what was running rejects
  let owner = pool;
  return {
    begin: async () => {
      owner = pool.transaction();
      await owner.begin();
    },
    commit: () => {
      const transaction = owner;
      owner = pool;
      return transaction.commit();
    },
    close: () => pool.close(),
    run: (/** @type {string} */ text) => owner.request().batch(text),
    // The package has one timeout for all requests of a pool. It cancels in the same way.
    expire: (/** @type {string} */ text) => {
      const request = owner.request();
      const timer = setTimeout(() => request.cancel(), timeout);
      return request.batch(text).finally(() => clearTimeout(timer));
    },
  };
}

module.exports = { cases: [stallCase('node-mssql', connect)] };
