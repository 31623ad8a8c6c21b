package gossip

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

func TestEachNewReturnsEachChangeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		all := c.startAll(2, func(*Config) {})
		c.converge(2, all...)
		writer, reader := all[0], all[1]
		expect := func(want map[string]string) {
			t.Helper()
			for k, v := range want {
				publish(writer, k, v)
				testwait.Within(t, time.Minute, "the value arrives", func() bool { got, _ := value(reader, writer.cfg.ID, k); return got == v })
			}
			testwait.Pause(t.Context(), time.Minute) // retransmissions and exchanges of the full state
			got := map[string]string{}
			reader.EachNew(func(_, key string, _ uint64, value []byte, _ time.Duration) { got[key] += string(value) })
			if !maps.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
		}
		first := map[string]string{}
		for i := range 10 {
			first[fmt.Sprint("bucket-", i)] = "old"
		}
		expect(first)
		expect(nil)
		expect(map[string]string{"bucket-3": "new"})
	})
}
