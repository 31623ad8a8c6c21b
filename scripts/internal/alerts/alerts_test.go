package alerts

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestFired(t *testing.T) {
	node := func(counted float64) map[string]float64 {
		return map[string]float64{`proxy_connections_open{bucket_id="b"}`: 10, `proxy_connections_counted{bucket_id="b"}`: counted, `proxy_fleet_limit{bucket_id="b"}`: 10}
	}
	calm := History{{node(5), node(5)}}
	for want, fault := range map[string]History{
		"":                    calm,
		"SluiceLimitExceeded": {{node(5), node(6)}},
		"SluiceNodeLost":      {{node(10), nil}},
	} {
		fired, err := slices.Concat(calm, slices.Repeat(fault, 9), calm).Fired(t.Context(), t.TempDir())
		if errors.Is(err, ErrUnavailable) {
			t.Skip(err)
		}
		if got := strings.Join(fired, " "); err != nil || got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

func TestStaggered(t *testing.T) {
	var h History
	for at := range 6 {
		page := map[string]float64{"at": float64(at)}
		h = append(h, []map[string]float64{page, page, page})
	}
	var got []float64
	for _, page := range slices.Concat(h.Staggered(2)...) {
		got = append(got, page["at"])
	}
	if want := []float64{0, 2, 4, 1, 3, 5}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
