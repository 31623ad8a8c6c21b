package redisledger

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/redis/go-redis/v9"
)

// LogClient redirects the Redis client's own messages, such as failed connection
// attempts, from standard error to log at debug level. It applies to the whole process,
// and must be called before the first Open.
func LogClient(log *slog.Logger) { redis.SetLogger(clientLog{log}) }

type clientLog struct{ log *slog.Logger }

// Printf implements the go-redis logger interface.
func (c clientLog) Printf(ctx context.Context, format string, v ...any) {
	if c.log.Enabled(ctx, slog.LevelDebug) {
		c.log.DebugContext(ctx, "redis client", "message", fmt.Sprintf(format, v...))
	}
}
