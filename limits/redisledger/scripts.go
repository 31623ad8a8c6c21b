package redisledger

import (
	"embed"
	"fmt"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
)

//go:embed lua/*.lua
var sources embed.FS

// scriptIncludes lists, for each op, the shared Lua files that are prepended to its script. The
// lists are kept short, because Redis defines every included function again on each call.
var scriptIncludes = map[string][]string{
	"hello":    {"ledger"},
	"join":     {"ledger", "sessions", "pools", "allot"},
	"sync":     {"ledger", "sessions", "pools", "allot"},
	"reassert": {"ledger", "sessions", "pools", "allot"},
	"recover":  {"ledger", "sessions", "pools"},
	"close":    {"ledger", "sessions", "pools"},
	"reap":     {"ledger", "sessions", "pools", "drop"},
	"leave":    {"ledger", "sessions", "pools", "drop"},
	"declare":  {"ledger", "sessions", "pools", "allot"},
	"list":     {"ledger", "sessions", "pools"},
}

// script returns the text of an op's script.
func script(op string) (string, error) {
	var b strings.Builder
	for _, f := range append(slices.Clone(scriptIncludes[op]), op) {
		text, err := sources.ReadFile("lua/" + f + ".lua")
		if err != nil {
			return "", fmt.Errorf("script of %s: %w", op, err)
		}
		b.Write(text)
	}
	return b.String(), nil
}

// loadScripts returns the script of each op.
func loadScripts() (map[string]*redis.Script, error) {
	out := map[string]*redis.Script{}
	for op := range scriptIncludes {
		text, err := script(op)
		if err != nil {
			return nil, err
		}
		out[op] = redis.NewScript(text)
	}
	return out, nil
}
