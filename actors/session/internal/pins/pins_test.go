package pins

import (
	"slices"
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// events implements Metrics by recording its calls.
type events []string

func (e *events) Pinned(reason string) { *e = append(*e, "+"+reason) }

func (e *events) Unpinned(reason string, _ time.Duration) { *e = append(*e, "-"+reason) }

func TestEachReasonIsCountedOnce(t *testing.T) {
	var l List
	var got events
	a, b := statement.Pin{Reason: statement.Cursor, Name: "a"}, statement.Pin{Reason: statement.Cursor, Name: "b"}
	l.Set([]statement.Pin{a, b}, &got)
	l.Set([]statement.Pin{b}, &got)
	l.Set(nil, nil)
	l.Set([]statement.Pin{a}, &got)
	l.Close()
	l.Set([]statement.Pin{a}, &got)
	begin, end := "+"+statement.Cursor.String(), "-"+statement.Cursor.String()
	if want := (events{begin, end, begin, end}); !slices.Equal(got, want) || l.Any() {
		t.Errorf("got %q, want %q; pinned after Close: %v", got, want, l.Any())
	}
}

// The dedicated connection is still reported after Close, because the session's
// log line is written then.
func TestDedicatedConnectionOutlastsClose(t *testing.T) {
	var l List
	var got events
	l.BeginDedicated("sspi", &got)
	l.Close()
	if all := l.Snapshot().All(time.Now()); len(all) != 1 || all[0].Reason != "sspi" || l.Any() {
		t.Errorf("%+v", all)
	}
	l.EndDedicated(&got)
	l.EndDedicated(&got)
	if want := (events{"+sspi", "-sspi"}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestUnchangedPinsAllocateNothing(t *testing.T) {
	for _, pins := range [][]statement.Pin{nil, {{Reason: statement.Cursor, Since: time.Now()}}} {
		var l List
		if n := testing.AllocsPerRun(10, func() { l.Set(pins, nil) }); n != 0 {
			t.Errorf("%v allocations with %d pins", n, len(pins))
		}
	}
}

func TestNamesThatAreValuesAreMasked(t *testing.T) {
	for reason, want := range map[statement.Reason]string{
		statement.AppLock: "?", statement.SessionContext: "?", statement.SessionContextReadOnly: "?", statement.TempTable: "name",
	} {
		var l List
		l.Set([]statement.Pin{{Reason: reason, Name: "name"}}, nil)
		if got := l.Snapshot().Pins()[0].Name; got != want {
			t.Errorf("%v has the name %q, want %q", reason, got, want)
		}
	}
}
