package redisledger

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"
)

// Register is a compare-and-swap value that the nodes of a fleet share, stored under a
// separate key with the ledger's prefix. It needs only Redis commands that the ledger
// also needs. It is safe for concurrent use.
type Register struct {
	client redis.UniversalClient
	key    string
	swap   *redis.Script

	mu     sync.Mutex
	cached []byte // the value that was last read
	digest string // of cached
}

// The key is a hash with the value and its digest, so that an unchanged value is not read again.
const swapScript = `
if (redis.call('HGET', KEYS[1], 'digest') or '') ~= ARGV[1] then return 0 end
redis.call('HSET', KEYS[1], 'digest', ARGV[2], 'value', ARGV[3])
return 1`

// Register returns the named register. It uses the ledger's connections.
func (l *Ledger) Register(name string) *Register {
	return &Register{client: l.client, key: strings.TrimSuffix(l.key, ":ledger") + ":" + name, swap: redis.NewScript(swapScript)}
}

func digestOf(value []byte) string {
	if len(value) == 0 {
		return ""
	}
	sum := sha256.Sum256(value)
	return hex.EncodeToString(sum[:])
}

// Load returns the value, which is empty at first. The caller must not change it.
func (r *Register) Load(ctx context.Context) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	digest, err := r.client.HGet(ctx, r.key, "digest").Result()
	if err == nil && digest != r.digest {
		r.cached, err = r.client.HGet(ctx, r.key, "value").Bytes()
		r.digest = digestOf(r.cached)
	}
	if errors.Is(err, redis.Nil) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return r.cached, nil
}

// Swap replaces the value. It returns false if the stored value differs from old.
func (r *Register) Swap(ctx context.Context, old, next []byte) (bool, error) {
	return r.swap.Run(ctx, r.client, []string{r.key}, digestOf(old), digestOf(next), next).Bool()
}
