package telemetry

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/storedcode"
)

func TestCodeCacheMetrics(t *testing.T) {
	m, cache := NewMetrics(), &storedcode.Cache{MaxBytes: 50_000}
	m.RegisterCodeCache(cache)
	library := &storedcode.Library{Cache: cache}
	defer library.Close()
	for i := range 100 {
		new(storedcode.Client).Begin(library, storedcode.Place{Database: fmt.Sprint("tenant", i)}, nil)
		if i == 10 && cache.Evictions() > 0 {
			t.Error("evictions before the cache is full")
		}
	}
	var page strings.Builder
	m.Write(&page)
	for name, value := range map[string]int{"bytes": cache.Bytes(), "max_bytes": 50_000, "evictions_total": int(cache.Evictions())} {
		if want := fmt.Sprintf("proxy_code_cache_%s %d\n", name, value); value == 0 || !strings.Contains(page.String(), want) {
			t.Errorf("%q is zero or missing", want)
		}
	}
}
