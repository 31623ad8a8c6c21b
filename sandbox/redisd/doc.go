// Package redisd stands in for Redis in the demo and in tests. It is an in-process
// server built on miniredis, and adds the features that the ledger's scripts need:
// INFO (also inside a script) with a replication id that changes at every start,
// cjson and error replies as in Redis 7.0, and a script cache that is cleared when
// the server stops. It can be stopped, restarted with or without its data, paused
// and emptied.
//
// It is not Redis. A script must not rely on:
//
//   - the order of pairs() and of HKEYS, HGETALL and the like, which differs;
//   - "..", table.concat and string.format("%s") with a number that has a
//     fraction or more than 14 digits: Redis writes %.14g, here all digits come
//     out (tostring is right);
//   - the libraries cmsgpack, bit and struct, which are not there;
//   - calls nested more than about 200 deep;
//   - the text of Lua's own errors (indexing nil, syntax), and the error line for "return redis.call(...)";
//   - a time limit for scripts, which does not exist.
//
// INFO, CONFIG and SCRIPT reply immediately inside MULTI instead of being queued.
package redisd
