package txpool

import (
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/prepared"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

type quietOwner struct{ client.Owner }

func (quietOwner) ID() actor.ID                  { return 1 }
func (quietOwner) BackendDied(*bucket.Lease)     {}
func (quietOwner) Closed(bucket.GiveBack, error) {}

type noMetric struct{}

func (noMetric) Inc()           {}
func (noMetric) Update(float64) {}

// aboutToSend returns a Client whose request is ready to be sent, and the other ends of its sockets.
// The client has a transaction open, so that no bucket is needed.
func aboutToSend(t *testing.T) (c *Client, r *request, clientEnd, serverEnd net.Conn) {
	t.Helper()
	toClient, clientEnd := tdstest.Pair(t)
	toServer, serverEnd := tdstest.Pair(t)
	conn := client.New(&client.Host{Log: slog.New(slog.DiscardHandler), Metrics: new(client.Metrics), Grace: time.Minute, Serving: new(sync.WaitGroup)}, quietOwner{}, toClient)
	conn.Greeted(client.Greeting{Login: &tds.Login7{Version: tds.V74}})
	conn.Route(&client.Bucket{Metrics: &client.BucketMetrics{QuerySeconds: noMetric{}, ServerPackets: noMetric{}}})
	c = newClient(conn, &Settings{Statements: prepared.NewStore(prepared.Limits{})}, &backendLogin{Login: clientstate.Login{Login: serversession.Login{Format: response.Format{Version: tds.V74}}}})
	r = newRequest(c, time.Now())
	if !r.msg.bufferWhole(tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, tds.DefaultPacketSize, tds.SQLBatch{Text: "SELECT 2"}.Append(nil, tds.V74)), tds.V74) {
		t.Fatal("the request was not taken")
	}
	r.accept()
	c.stepKind(txstate.EvRequest)
	checkout{&request{requestState: requestState{client: c}}}.attach(&bucket.Lease{Conn: &backend.Conn{Net: toServer, Answer: &backend.Answer{PacketSize: tds.DefaultPacketSize}}})
	if d := c.stepKind(txstate.EvReady); d.Act != txstate.ActSend {
		t.Fatal(d)
	}
	r.attempt.fresh = true
	return c, r, clientEnd, serverEnd
}

func readPacket(t *testing.T, c net.Conn) tds.PacketType {
	t.Helper()
	head := make([]byte, tds.HeaderSize)
	if _, err := io.ReadFull(c, head); err != nil {
		t.Fatal(err)
	}
	h, err := tds.ParseHeader(head)
	if err == nil {
		_, err = io.CopyN(io.Discard, c, int64(h.Length-tds.HeaderSize))
	}
	if err != nil {
		t.Fatal(err)
	}
	return h.Type
}

// An attention that arrives just before its request is sent must reach the server after the
// request. Otherwise it would be acknowledged alone, and the response would go to the next client.
func TestAttentionBeforeRequestIsSent(t *testing.T) {
	for _, kind := range []txstate.Kind{txstate.EvAttention, txstate.EvLeft} {
		c, r, clientEnd, serverEnd := aboutToSend(t)
		c.step(txstate.Event{Kind: txstate.EvBegan, Transaction: 7})
		if _, now := c.control.interrupt(kind, time.Minute); now != nil {
			t.Fatal("the attention is sent before the request")
		}
		result := make(chan txstate.Decision)
		go func() {
			c.relay(r)
			result <- c.finish(r)
		}()
		if first, second := readPacket(t, serverEnd), readPacket(t, serverEnd); first != tds.PacketSQLBatch || second != tds.PacketAttention {
			t.Fatalf("the server got %v, %v", first, second)
		}
		for _, status := range []tds.DoneStatus{0, tds.DoneAttention} {
			if _, err := serverEnd.Write(tds.AppendMessage(nil, tds.PacketReply, 0, 0, tds.DefaultPacketSize, tds.Done{Status: status}.Append(nil, tds.V74))); err != nil {
				t.Fatal(err)
			}
			readPacket(t, clientEnd)
		}
		if d := <-result; (d.Act == txstate.ActEnd) != (kind == txstate.EvLeft) {
			t.Errorf("after event %d: %+v", kind, d)
		}
	}
}

// If the server has disconnected before a cancelled request is sent, the request is not retried on
// another backend: its client is waiting for the acknowledgement.
func TestAttentionBeforeRequestThatCannotBeSent(t *testing.T) {
	c, r, _, _ := aboutToSend(t)
	c.control.interrupt(txstate.EvAttention, 0)
	_ = c.lease.Conn.Net.Close()
	if d, ended := c.relay(r); ended || d.Act != txstate.ActDropped {
		t.Errorf("%+v, ended: %v", d, ended)
	}
}

// If the request is sent but its attention cannot be, a goroutine other than the reader closes the
// connection.
func TestLateAttentionThatCannotBeSent(t *testing.T) {
	c, r, _, _ := aboutToSend(t)
	c.control.interrupt(txstate.EvAttention, 0)
	_ = c.lease.Conn.Net.SetWriteDeadline(longAgo) // the request fits in the send buffer, but the deadline has passed
	_, err := r.transmit()
	if err == nil {
		_, _, err = c.serverWire().Next()
	}
	if err == nil {
		t.Error("the connection lives on")
	}
	c.conn.Host().Serving.Wait()
}

// The client cancels while an internal query runs, and the server never responds. The node must
// send one attention and give up after a second, before the driver would stop waiting for its
// acknowledgement.
func TestSilentServerIsGivenUpInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		defer theirs.Close()
		c := control{lease: &bucket.Lease{Conn: &backend.Conn{Net: ours}}}
		c.step(txstate.Event{Kind: txstate.EvRequest})
		c.step(txstate.Event{Kind: txstate.EvGranted})
		c.beginQuery(time.Time{})
		c.interrupt(txstate.EvAttention, 0)
		start, attentions := time.Now(), 0
		for waits := true; waits; {
			_, _ = ours.Read(make([]byte, 1)) // blocks until the deadline
			var cancel bool
			if cancel, waits = c.queryOverdue(attentions > 0, time.Time{}); cancel {
				attentions++
			}
		}
		if took := time.Since(start); attentions != 1 || took != time.Second {
			t.Errorf("%d attentions in %v", attentions, took)
		}
	})
}
