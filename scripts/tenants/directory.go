package main

import (
	"os"
	"slices"
	"sync"

	"sluice.internal/sluice.git/scripts/rig"
)

// removed is the bucket of a tenant that is not in the directory.
const removed = -1

// directory is the tenant directory file, which sign-ups, removals and moves change concurrently.
type directory struct {
	path    string
	endings []string // for each bucket, what follows a tenant's name in its line

	mu      sync.Mutex
	buckets []int  // each tenant's bucket
	text    []byte // reused for each version of the file
}

func newDirectory(path string, buckets int, home []int) *directory {
	d := &directory{path: path, buckets: slices.Clone(home)}
	for i := range buckets {
		d.endings = append(d.endings, ","+rig.BucketName(i)+"\n")
	}
	return d
}

// assign maps tenants to a bucket, or removes them, and replaces the file.
func (d *directory) assign(bucket int, tenants ...int) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, tenant := range tenants {
		for len(d.buckets) <= tenant {
			d.buckets = append(d.buckets, removed)
		}
		d.buckets[tenant] = bucket
	}
	d.text = append(d.text[:0], "database,bucket\n"...)
	for tenant, bucket := range d.buckets {
		if bucket != removed {
			d.text = append(appendTenantName(d.text, tenant), d.endings[bucket]...)
		}
	}
	if err := os.WriteFile(d.path+".new", d.text, 0o600); err != nil {
		return err
	}
	return os.Rename(d.path+".new", d.path)
}
