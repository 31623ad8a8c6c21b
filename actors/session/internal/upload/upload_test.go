package upload

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"sluice.internal/sluice.git/tds"
)

type memory struct{ limit, used int }

func (m *memory) Limit() int            { return m.limit }
func (m *memory) Reserve(_, n int) bool { m.used += n; return true }
func (m *memory) Release(n int)         { m.used -= n }

// sender is a client that has sent some packets.
type sender struct {
	sent []byte
	left bool // it has then disconnected
}

func (s *sender) Next() (tds.Header, []byte, error) {
	h, err := tds.ParseHeader(s.sent)
	if err != nil {
		return h, nil, io.EOF
	}
	return h, s.sent[:h.Length], nil
}

func (s *sender) Take(n int) { s.sent = s.sent[n:] }

func (s *sender) CancelFollows() (bool, error) {
	h, _, err := s.Next()
	if err != nil && s.left {
		return false, err
	}
	return h.Type == tds.PacketAttention, nil
}

func message(typ tds.PacketType, size, packetSize int) []byte {
	return tds.AppendMessage(nil, typ, 0, 0, packetSize, bytes.Repeat([]byte("0123456"), size/7))
}

func readAhead(t *testing.T, b *Budget, bucket string, sent []byte) *Request {
	t.Helper()
	r := New(&sender{sent: sent}, tds.PacketType(sent[0]), b, bucket)
	if err := r.ReadAhead(0); err != nil {
		t.Fatal(err)
	}
	return r
}

func forward(r *Request) (sent []byte, last tds.Header, err error) {
	for !last.EOM() {
		if last, _, err = r.Next(); err != nil {
			break
		}
		sent = append(sent, r.Buffered()...)
		r.Take(last.Length)
	}
	return sent, last, err
}

func TestSharesLeaveRoomForOthers(t *testing.T) {
	const quarter = 3 << 20
	m := &memory{limit: 4 * quarter}
	b := &Budget{Memory: m}
	huge, usual := message(tds.PacketSQLBatch, 2<<20, 4096), message(tds.PacketSQLBatch, 16<<10, 4096)
	all := []*Request{readAhead(t, b, "a", huge)}
	if all[0].Whole() || b.Used() > quarter/3 {
		t.Errorf("one request holds %d bytes", b.Used())
	}
	for whole := true; whole; whole = all[len(all)-1].Whole() {
		all = append(all, readAhead(t, b, "a", usual))
	}
	if len(all) < 20 || b.Used() > quarter/2 {
		t.Errorf("%d requests of one bucket hold %d bytes", len(all), b.Used())
	}
	if all = append(all, readAhead(t, b, "b", usual)); !all[len(all)-1].Whole() {
		t.Error("another bucket gets no memory")
	}
	for bucket := range rune(200) {
		all = append(all, readAhead(t, b, string(bucket), huge))
	}
	if b.Used() > quarter || int(b.Used()) != m.used {
		t.Errorf("all requests hold %d bytes, and have reserved %d", b.Used(), m.used)
	}
	for _, r := range all {
		r.Close()
		r.Close()
	}
	if b.Used() != 0 || m.used != 0 || len(b.byBucket) != 0 {
		t.Errorf("%d, %d and %v remain", b.Used(), m.used, b.byBucket)
	}
}

func TestPacketsAreUnchangedHoweverManyWereReadAhead(t *testing.T) {
	for name, tc := range map[string]struct {
		limit int
		sent  []byte
		whole bool
	}{
		"fits":         {4 << 20, message(tds.PacketRPC, 100_000, 4096), true},
		"does not fit": {400_000, message(tds.PacketRPC, 100_000, 4096), false},
		"no memory":    {0, message(tds.PacketRPC, 100_000, 4096), false},
		"bulk load":    {4 << 20, message(tds.PacketBulkLoad, 100_000, 4096), false},
		"tiny packets": {4 << 20, message(tds.PacketRPC, 10_000, tds.HeaderSize+1), false},
	} {
		b := &Budget{Memory: &memory{limit: tc.limit}}
		r := readAhead(t, b, "a", tc.sent)
		if r.Whole() != tc.whole {
			t.Errorf("%s: whole is %v", name, r.Whole())
		}
		r.CheckForCancel()
		if got, _, err := forward(r); err != nil || !bytes.Equal(got, tc.sent) || r.Canceled() || b.Used() != 0 {
			t.Errorf("%s: forwarded %d of %d bytes, holds %d: %v", name, len(got), len(tc.sent), b.Used(), err)
		}
	}
}

func TestRequestIsStoppedAtItsLastPacket(t *testing.T) {
	request := message(tds.PacketSQLBatch, 10_000, 4096)
	canceled := New(&sender{sent: tds.AppendAttention(bytes.Clone(request))}, tds.PacketSQLBatch, nil, "a")
	canceled.CheckForCancel()
	if _, last, err := forward(canceled); err != nil || last.Status&tds.StatusIgnore == 0 || !canceled.Canceled() {
		t.Errorf("a canceled request ends with %+v, %v", last, err)
	}
	left := New(&sender{sent: request, left: true}, tds.PacketSQLBatch, nil, "a")
	left.CheckForCancel()
	if sent, _, err := forward(left); !errors.Is(err, io.EOF) || len(sent) == len(request) {
		t.Errorf("forwarded %d of %d bytes of a client that has left: %v", len(sent), len(request), err)
	}
}
