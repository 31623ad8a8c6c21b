// @ts-check
'use strict';
// The case stall/DRIVER runs the commands that a test sends. ../README.md describes them.

const net = require('node:net');
const { createInterface } = require('node:readline');
const { Skip } = require('./suite.js');

const timeout = 3000; // milliseconds

/** @typedef {Record<string, (text: string) => Promise<unknown>>} Commands The commands of one connection. */

/**
 * @param {string} driver
 * @param {(endpoint: object) => Promise<Commands>} connect
 */
function stallCase(driver, connect) {
  /** @param {object} endpoint */
  async function run(endpoint) {
    if (!process.env.TDS_STALL) throw new Skip('TDS_STALL is not set');
    const test = net.connect(Number(process.env.TDS_STALL), '127.0.0.1');
    test.write(`${driver}\n`);
    /** @type {Commands} */
    let connection = {};
    for await (const line of createInterface({ input: test })) {
      const [command, ...words] = line.split(' ');
      try {
        if (command === 'connect') {
          connection = await connect(endpoint);
        } else {
          await connection[command](words.join(' '));
        }
        test.write('ok\n');
      } catch (error) {
        test.write(`${JSON.stringify(String(error))}\n`);
      }
    }
    return 'done';
  }
  return { name: `stall/${driver}`, run };
}

module.exports = { stallCase, timeout };
