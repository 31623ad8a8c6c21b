package configs

import (
	"math"
	"testing"
)

func TestMemoryBudgets(t *testing.T) {
	for _, c := range []struct {
		yaml       string
		limit      int64
		code, mars int
	}{
		{"{}", math.MaxInt64, 256, 256},
		{"{}", 400 << 20, 100, 256},
		{"{}", 120 << 20, 30, 80},
		{"{}", 4 << 30, 1024, 1024},
		{"{}", 0, 1, 1},
		{"{pool: {code_cache_memory: 256}, proxy: {mars_memory: 256}}", 400 << 20, 256, 256},
		{"{pool: {code_cache_memory: 0}, proxy: {mars_memory: 0}}", 400 << 20, 100, 0},
	} {
		ps := new(problems)
		env, _ := readEnvironment("", nativeEnvDialect())
		cfg, _ := merge([]file{{"proxy.yaml", []byte(c.yaml)}}, env, nil, ps)
		if code, mars := cfg.MemoryBudgets(c.limit); code != c.code<<20 || mars != c.mars<<20 || ps.err() != nil {
			t.Errorf("%+v: %d and %d MiB, %v", c, code>>20, mars>>20, ps.err())
		}
	}
}

func TestSavedTableBudget(t *testing.T) {
	for _, c := range []struct {
		yaml        string
		limit, want int64
	}{
		{"{}", math.MaxInt64, 256},
		{"{}", 4 << 30, 1024},
		{"{}", 400 << 20, 22},
		{"{}", 0, 1},
		{"{proxy: {mars_memory: 4096}}", 4 << 30, 128},
		{"{pool: {saved_table_memory: 0}}", 4 << 30, 1024},
		{"{pool: {saved_table_memory: 256}}", 4 << 30, 256},
		{"{pool: {saved_table_memory: 3}}", math.MaxInt64, 3},
	} {
		ps := new(problems)
		env, _ := readEnvironment("", nativeEnvDialect())
		cfg, _ := merge([]file{{"proxy.yaml", []byte(c.yaml)}}, env, nil, ps)
		if got := cfg.SavedTableBudget(c.limit); got != c.want<<20 || ps.err() != nil {
			t.Errorf("%+v: %d MiB, %v", c, got>>20, ps.err())
		}
	}
}
