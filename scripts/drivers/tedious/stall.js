// @ts-check
'use strict';
// The commands of the case stall/tedious.

const { Request } = require('tedious');
const { stallCase, timeout } = require('../nodelib/stall.js');
const { connect } = require('./client.js');

/**
 * @param {(callback: (error?: unknown) => void) => void} start
 * @returns {Promise<void>}
 */
function call(start) {
  return new Promise((resolve, reject) => start((error) => (error ? reject(error) : resolve())));
}

/** @param {import('tedious').Connection} connection */
function commands(connection) {
  /** @type {(text: string, milliseconds: number) => Promise<void>} */
  const batch = (text, milliseconds) => call((done) => {
    const request = new Request(text, done);
    request.setTimeout(milliseconds);
    connection.execSqlBatch(request);
  });
  return {
    begin: () => call((done) => connection.beginTransaction(done)),
    commit: () => call((done) => connection.commitTransaction(done)),
    close: async () => connection.close(),
    run: (/** @type {string} */ text) => batch(text, 0),
    expire: (/** @type {string} */ text) => batch(text, timeout),
  };
}

module.exports = { cases: [stallCase('tedious', async (endpoint) => commands(await connect(endpoint)))] };
