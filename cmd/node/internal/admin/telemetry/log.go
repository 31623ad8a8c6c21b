package telemetry

import (
	"io"
	"log/slog"

	"sluice.internal/sluice.git/configs"
)

// Logger is a node's log, whose level can change while it runs.
type Logger struct {
	*slog.Logger
	level slog.LevelVar
}

// NewLogger returns a logger that writes to w.
func NewLogger(w io.Writer, c configs.Log) *Logger {
	l := &Logger{}
	l.SetLevel(c.Level)
	o := &slog.HandlerOptions{Level: &l.level}
	if c.Format == "json" {
		l.Logger = slog.New(slog.NewJSONHandler(w, o))
	} else {
		l.Logger = slog.New(slog.NewTextHandler(w, o))
	}
	return l
}

// SetLevel sets the level to debug, info, warn or error; anything else means info.
func (l *Logger) SetLevel(name string) {
	var level slog.Level
	if level.UnmarshalText([]byte(name)) != nil {
		level = slog.LevelInfo
	}
	l.level.Set(level)
}
