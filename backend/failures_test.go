package backend

import "testing"

func TestFailures(t *testing.T) {
	t.Parallel()
	type step struct {
		client uint64 // 0 stands for a successful request
		number int32
		want   Soundness
	}
	for _, tc := range []struct {
		name  string
		steps []step
	}{
		{"one after another", []step{{0, 0, Sound}, {1, 3930, Sound}, {2, 3930, Sound}, {3, 3930, Suspect}, {4, 3930, Suspect}, {5, 3930, Failing}, {6, 3930, Failing}}},
		{"the same client", []step{{0, 0, Sound}, {1, 3930, Sound}, {1, 3930, Sound}, {1, 3930, Sound}, {1, 3930, Sound}, {1, 3930, Sound}, {1, 3930, Sound}}},
		{"others are served", []step{{0, 0, Sound}, {1, 3930, Sound}, {2, 3930, Sound}, {0, 0, Sound}, {3, 3930, Sound}, {4, 3930, Sound}, {5, 3930, Suspect}}},
		{"various errors", []step{{0, 0, Sound}, {1, 3930, Sound}, {2, 2627, Sound}, {3, 3930, Sound}, {4, 2627, Sound}, {5, 3930, Sound}}},
		{"never any good", []step{{1, 4060, Sound}, {2, 4060, Sound}, {3, 4060, Sound}, {4, 4060, Sound}, {5, 4060, Sound}, {6, 4060, Sound}}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := Failures{}
			for i, s := range tc.steps {
				got := Sound
				if s.client == 0 {
					f.Served()
				} else {
					got = f.Failed(s.client, s.number)
				}
				if got != s.want {
					t.Errorf("step %d: %v, want %v", i, got, s.want)
				}
			}
		})
	}
}

func TestUnknownNameNeedsALongerRun(t *testing.T) {
	t.Parallel()
	var f Failures
	f.Served()
	first := map[Soundness]uint64{}
	for client := uint64(1); client <= 30; client++ {
		if s := f.Failed(client, 208); first[s] == 0 {
			first[s] = client
		}
	}
	if first[Suspect] != 12 || first[Failing] != 20 {
		t.Errorf("the connection is suspect after %d clients, and failing after %d", first[Suspect], first[Failing])
	}
}
