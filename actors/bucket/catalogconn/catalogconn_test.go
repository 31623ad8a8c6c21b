package catalogconn

import (
	"bytes"
	"errors"
	"testing"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

func TestClassify(t *testing.T) {
	rejected := func(numbers ...int32) error {
		e := &backend.LoginError{}
		for _, n := range numbers {
			e.Errors = append(e.Errors, &tds.ServerError{Number: n})
		}
		return e
	}
	for _, c := range []struct {
		err                   error
		credentials, database bool
	}{
		{rejected(18456), true, false},
		{rejected(18487), true, false},
		{rejected(18452), true, false},
		{rejected(4060, 18456), false, true},
		{rejected(17892), false, false},
		{rejected(701, 18456), false, false},
		{&refusal.Error{Cause: refusal.BackendUnavailable, Err: rejected(40613)}, false, false},
	} {
		if got := classify(c.err, false); errors.Is(got, storedcode.ErrCredentials) != c.credentials || errors.Is(got, storedcode.ErrDatabase) != c.database {
			t.Errorf("%v: %v", c.err, got)
		}
	}
}

// A response that is too long is skipped, and the next one is read whole.
func TestReadResponse(t *testing.T) {
	short := bytes.Repeat([]byte{7}, 1000)
	stream := tds.AppendMessage(nil, tds.PacketReply, 0, 0, 512, make([]byte, 5000))
	r := bytes.NewReader(tds.AppendMessage(stream, tds.PacketReply, 0, 0, 512, short))
	for _, want := range [][]byte{nil, short} {
		if got, err := readResponse(r, len(short)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes, %v; want %d", len(got), err, len(want))
		}
	}
	if _, err := readResponse(bytes.NewReader(stream[:600]), 1<<20); err == nil {
		t.Error("a truncated response was accepted")
	}
}

func TestOnlyAStoredLoginCanBeGone(t *testing.T) {
	for _, stored := range []bool{true, false} {
		for _, cause := range []refusal.Cause{refusal.LoginRefused, refusal.BackendUnavailable} {
			got := classify(&refusal.Error{Cause: cause}, stored)
			if errors.Is(got, storedcode.ErrLoginGone) != (stored && cause == refusal.LoginRefused) {
				t.Errorf("%v, stored %v: %v", cause, stored, got)
			}
		}
	}
}
