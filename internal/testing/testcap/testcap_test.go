package testcap

import (
	"os"
	"runtime"
	"testing"
)

// recorder notes how a test would have ended.
type recorder struct {
	testing.TB
	outcome string
}

func (r *recorder) Skipf(string, ...any)  { r.end("skipped") }
func (r *recorder) Fatalf(string, ...any) { r.end("failed") }

func (r *recorder) end(outcome string) {
	r.outcome = outcome
	runtime.Goexit()
}

func TestMissingCapabilityFailsOnlyWhereItIsRequired(t *testing.T) {
	for _, c := range []struct {
		required string
		lack     error
		want     string
	}{
		{"", nil, "ran"},
		{"1", nil, "ran"},
		{"", os.ErrPermission, "skipped"},
		{"1", os.ErrPermission, "failed"},
	} {
		t.Setenv(requiredVariable, c.required)
		r := &recorder{TB: t, outcome: "ran"}
		done := make(chan struct{})
		go func() {
			defer close(done)
			require(r, "a capability", c.lack)
		}()
		<-done
		if r.outcome != c.want {
			t.Errorf("required %q, lack %v: the test %s, want %s", c.required, c.lack, r.outcome, c.want)
		}
	}
}
