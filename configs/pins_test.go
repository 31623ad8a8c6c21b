package configs

import (
	"strings"
	"testing"
)

func TestPinWarnings(t *testing.T) {
	tests := []struct{ name, yaml, want string }{
		{"silenced", "proxy: {pooling: transaction}\nroutes: [{bucket: b1, pins: {silence: [cursor, app_lock]}}]", "routes[0]: pins.silence cursor, app_lock: clients may lose this session state between requests"},
		{"of no use", "routes: [{bucket: b1, pins: {raise: set_option}}]", "routes[0]: pins is not used, because pooling is session"},
		{"of use", "routes: [{bucket: b1, pooling: transaction, pins: {raise: set_option}}]", ""},
		{"nothing", "proxy: {pooling: transaction}", ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := mustParse(t, oneBucket+tt.yaml)
			got := strings.Join(c.poolingWarnings(), "; ")
			if got != tt.want {
				t.Errorf("%q", got)
			}
			if tt.want != "" && !strings.Contains(strings.Join(c.Warnings, "; "), tt.want) {
				t.Errorf("warnings %q", c.Warnings)
			}
		})
	}
	two := `
buckets:
  - {id: b1, host: h1, max_connections: 1, pins: {silence: cursor}}
routes:
  - {app_name: a, bucket: b1, pooling: transaction}
default_bucket: b1
`
	if got := mustParse(t, two).poolingWarnings(); len(got) != 1 || !strings.HasPrefix(got[0], "bucket b1: pins.silence cursor") {
		t.Errorf("%q", got)
	}
}
