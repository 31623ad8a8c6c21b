package fleet

import (
	"testing"

	"sluice.internal/sluice.git/limits"
)

// No gossiped vacate message crashes the node or makes it run a request twice.
func FuzzVacateNews(f *testing.F) {
	f.Add([]byte(`{"asked":[{"n":1,"address":"db:1433","database":"app1"}],"done":{"node-1#1":3}}`), []byte(`{"asked":[{"n":2,"address":"db:1433"}]}`))
	f.Add([]byte(`{"asked":null,"done":null}`), []byte(`[`))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		l, from := newVacateRequests(), limits.Process("node-2#1")
		for _, news := range [][]byte{first, second} {
			for _, r := range l.receive(from, news) {
				l.markDone(from, r.N)
			}
			if again := l.receive(from, news); len(again) > 0 && len(l.others[from].Asked) == 1 {
				t.Errorf("%q is carried out twice: %+v", news, again)
			}
		}
		l.pending("node-1#1", []limits.Process{from}, 1)
		l.forget(nil)
	})
}
