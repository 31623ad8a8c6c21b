package telemetry

import (
	"io"
	"log/slog"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/loglimit"
)

// Logger is a node's log, whose level can change while it runs.
type Logger struct {
	*slog.Logger
	level slog.LevelVar
	limit *loglimit.Handler
}

// NewLogger returns a logger that writes to w, and limits repeats.
func NewLogger(w io.Writer, c configs.Log) *Logger {
	l := &Logger{}
	l.SetLevel(c.Level)
	o := &slog.HandlerOptions{Level: &l.level}
	if c.Format == "json" {
		l.limit = loglimit.New(slog.NewJSONHandler(w, o))
	} else {
		l.limit = loglimit.New(slog.NewTextHandler(w, o))
	}
	l.Logger = slog.New(l.limit)
	return l
}

// Audit returns a logger for the actions of operators, which omits no repeats.
func (l *Logger) Audit() *slog.Logger { return loglimit.Unlimited(l.Logger) }

// Flush reports the repeats that were omitted so far.
func (l *Logger) Flush() { l.limit.Flush() }

// SetLevel sets the level to debug, info, warn or error; anything else means info.
func (l *Logger) SetLevel(name string) {
	var level slog.Level
	if level.UnmarshalText([]byte(name)) != nil {
		level = slog.LevelInfo
	}
	l.level.Set(level)
}
