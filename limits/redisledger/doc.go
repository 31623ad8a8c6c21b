// Package redisledger stores the ledger of package limits in Redis, as one hash per
// fleet. Each op is one atomic script, whose result is identical to that of
// [limits.Ledger].
//
// The hash has no TTL, and no clock is involved. Everything is in one key, so a
// deletion, an eviction or a flush removes the whole ledger, which nodes detect, and
// never part of it. Possible data loss is detected through the replication ID in INFO,
// which changes when Redis starts or a replica is promoted. If a managed server hides
// that ID, the ID of the Redis process is used instead; such a server must not fail
// over automatically.
//
// Redis 5 or later is required. A dedicated user needs the permissions
//
//	~sluice:* +eval +evalsha +hget +hmget +hset +hdel +hkeys +info
//
// plus +select for a database other than 0, and +cluster|slots +command for Redis
// Cluster. maxmemory-policy should be noeviction.
package redisledger
