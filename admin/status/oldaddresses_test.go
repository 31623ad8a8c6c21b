package status

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/bucket"
)

func TestOldAddressesAreAdvice(t *testing.T) {
	b := Bucket{Gauges: new(bucket.Gauges)}
	if why, _ := explainOldAddresses(b); why != (finding{}) {
		t.Errorf("while DNS works: %q", why)
	}
	const hosts = "db.test (127.0.0.2)"
	b.Gauges.OldAddresses.Store(new(hosts))
	if why, _ := explainOldAddresses(b); !why.name.IsIndependent() || !strings.HasPrefix(why.text, "old addresses: ") || !strings.HasSuffix(why.text, hosts) {
		t.Errorf("while DNS fails: %q", why)
	}
}
