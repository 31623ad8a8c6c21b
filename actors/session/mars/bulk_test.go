package mars

import (
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/tds"
)

// Each bulk load has the whole of bulkRowsTimeout for its first rows, whatever the earlier loads left.
func TestBulkWaitIsLimitedForEachLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := newFramedConn(nil)
		m.receiving, m.flushing = true, true // the test delivers the packets, and nothing is sent
		l, loader, other := &m.main, m.streamByID(1), m.streamByID(2)
		locked := func(f func()) {
			m.mu.Lock()
			defer m.mu.Unlock()
			f()
		}
		send := func(s *stream, typ tds.PacketType, text string) {
			body := tds.SQLBatch{Text: text}.Append(nil, tds.V74)
			locked(func() { m.handlePacket(s, tds.AppendMessage(nil, typ, 0, 0, tds.DefaultPacketSize, body)) })
		}
		serve := func() {
			if _, err := l.Read(make([]byte, tds.DefaultPacketSize)); err != nil {
				t.Fatal(err)
			}
			locked(func() {
				l.turn.recordResponse(m.client.Message(tds.Done{}.Append(nil, tds.V74)), tds.V74)
				m.passTurn(l)
			})
		}
		beginLoad := func() {
			send(loader, tds.PacketSQLBatch, "INSERT BULK t (a int)")
			serve()
			send(other, tds.PacketSQLBatch, "SELECT 1")
		}
		loadingAfter := func(d time.Duration) (loading bool) {
			<-time.After(d)
			synctest.Wait()
			locked(func() { loading = l.stream == loader })
			return loading
		}

		beginLoad()
		send(loader, tds.PacketBulkLoad, "")
		serve()
		serve() // the other stream's request
		if loadingAfter(bulkRowsTimeout - time.Millisecond) {
			t.Fatal("the first load has not ended")
		}

		beginLoad()
		if !loadingAfter(bulkRowsTimeout - time.Millisecond) {
			t.Error("the first load's timer has ended the second load's turn")
		}
		if loadingAfter(time.Millisecond) {
			t.Error("a load without rows blocks the other stream")
		}
	})
}
