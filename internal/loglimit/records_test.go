package loglimit

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
)

func TestRecordsAreBoundedAndTheRestIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, handler, out := newLog(t, slog.LevelInfo)
		write := func(n int, from Source, host string) {
			for range n {
				Record(log, from, "lost", "host", host)
			}
		}
		write(recordBurst, Frequent, "looping")
		out.expect(t, "host=looping", recordBurst-reservedRecords)
		write(reservedRecords+7, Rare, "desk")
		out.expect(t, "host=desk", reservedRecords)

		testwait.Pause(t.Context(), time.Second)
		synctest.Wait()
		out.expect(t, "msg=lost dropped=50007\n", 1)
		write(recordsPerSecond+3, Rare, "later")
		out.expect(t, "host=later", recordsPerSecond)
		handler.Flush()
		out.expect(t, "msg=lost dropped=3\n", 1)
	})
}
