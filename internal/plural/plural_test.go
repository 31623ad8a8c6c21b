package plural

import "testing"

func TestCount(t *testing.T) {
	for got, want := range map[string]string{Count(0, "node"): "0 nodes", Count(1, "process"): "1 process", Count(int64(2), "process"): "2 processes"} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
