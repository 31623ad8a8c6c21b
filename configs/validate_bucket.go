package configs

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// bucketIDPattern allows only ids that are valid in Redis hash tags, metric labels and the server
// names of connection strings.
var bucketIDPattern = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,62}[A-Za-z0-9])?$`)

func (v *checker) buckets() {
	v.require(len(v.c.Buckets) > 0 || v.problems.fileUnreadable, "buckets", v.c.Buckets, "must list at least one bucket; add one to a --config or --buckets file, or run sluice init")
	seen, slots := map[string]int{}, map[string]int{}
	for i, b := range v.c.Buckets {
		id := strings.ToLower(b.ID)
		v.require(bucketIDPattern.MatchString(b.ID), bucketKey(i, "id"), b.ID,
			"must be 1 to 64 letters, digits, dots, dashes or underscores, with a letter or digit at both ends")
		first, twice := seen[id]
		v.require(!twice || id == "", bucketKey(i, "id"), b.ID, fmt.Sprintf("must be unique, but buckets[%d] has the same id", first))
		if !twice {
			seen[id] = i
		}
		v.require(b.FormerID == "" || bucketIDPattern.MatchString(b.FormerID), bucketKey(i, "former_id"), b.FormerID, "must be the previous id of this bucket")
		counted := strings.ToLower(cmp.Or(b.FormerID, b.ID))
		other, taken := slots[counted]
		v.require(!taken || twice || id == "", bucketKey(i, "former_id"), b.FormerID, fmt.Sprintf("conflicts with buckets[%d]: two buckets cannot share an id or former_id", other))
		if !taken {
			slots[counted] = i
		}
		v.bucket(i, b)
	}
}

func (v *checker) bucket(i int, b Bucket) {
	v.hosts(i, b)
	v.require(b.MaxConnections >= 1 && b.MaxConnections <= maxSQLConnections, bucketKey(i, "max_connections"), b.MaxConnections,
		"must be from 1 to 32767, the maximum that SQL Server supports")
	v.require(b.Username != "" || b.Password == "", bucketKey(i, "username"), b.Username, "is required when password is set")
	if b.MinIdle != nil {
		v.require(*b.MinIdle >= 0 && *b.MinIdle <= b.MaxConnections, bucketKey(i, "min_idle"), *b.MinIdle, "must be from 0 to max_connections")
	}
	if b.MaxIdleTime != nil {
		v.positive(bucketKey(i, "max_idle_time"), *b.MaxIdleTime)
	}
	v.notNegative(bucketKey(i, "max_lifetime"), or(b.MaxLifetime, 0), "unlimited")
	if b.ConnectionTimeout != nil {
		v.positive(bucketKey(i, "connection_timeout"), *b.ConnectionTimeout)
	}
	v.notNegative(bucketKey(i, "queue_timeout"), or(b.QueueTimeout, 0), "no waiting")
	v.count(bucketKey(i, "max_queue_size"), or(b.MaxQueueSize, 0), "unlimited")
	if b.BackendTLS != nil {
		v.backendTLS(bucketKey(i, "backend_tls"), *b.BackendTLS, v.c.backendTLS(b))
	}
	v.pooling(func(name string) string { return bucketKey(i, name) }, b.Pooling, b.Pins)
	for j, name := range b.Databases {
		if name == "" {
			v.require(false, indexPath(bucketKey(i, "databases"), j), name, "must be the name of a database")
		}
	}
}
