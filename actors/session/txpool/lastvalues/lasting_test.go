package lastvalues

import (
	"math"
	"testing"

	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// The cursor values pass to another process in the upper half of the number of requests.
func TestCursorValuesArePassed(t *testing.T) {
	for name, tt := range map[string]struct {
		saved    query.Lasting
		lostRows bool
	}{
		"new session": {},
		"no row":      {saved: query.Lasting{query.FetchStatus: "-1"}},
		"no fetch":    {saved: query.Lasting{query.FetchStatus: "-9"}},
		"open cursor": {saved: query.Lasting{query.CursorRows: "3"}, lostRows: true},
	} {
		t.Run(name, func(t *testing.T) {
			c, b := New(), new(Backend)
			c.Record(b, &Outcome{Response: new(response.Summary), Analyzed: true, Effects: statement.Remembered})
			var unsaved, got Client
			p := c.Export()
			if err := unsaved.Import(&p); err != nil || unsaved.lasting.missing(statement.NeedsFetchStatus, new(versions)) != LostFetchStatus {
				t.Errorf("an unsaved @@FETCH_STATUS is not lost: %v", err)
			}
			c.lasting.save(tt.saved, &b.lasting)
			if p = c.Export(); p.Requests&math.MaxUint32 != 1 {
				t.Errorf("the number of requests is %#x", p.Requests)
			}
			if err := got.Import(&p); err != nil {
				t.Fatal(err)
			}
			status, rows := got.lasting[query.FetchStatus], got.lasting[query.CursorRows]
			if status.unsaved || status.value != tt.saved[query.FetchStatus] || rows.unsaved != tt.lostRows {
				t.Errorf("got %+v and %+v", status, rows)
			}
		})
	}
}

func TestPlaceholderIsFoundAcrossPackets(t *testing.T) {
	for _, payload := range [][]byte{[]byte("id " + placeholder), tds.AppendUTF16(nil, placeholder), append(placeholderHalves[0][:8:8], placeholderHalves[1]...)} {
		for at := range payload {
			d := hasPlaceholder
			d.Scan(payload[:at])
			d.Scan(payload[at:])
			if d.Confirmed(new(response.Summary)) == 0 {
				t.Errorf("not found in %x, split at %d", payload, at)
			}
		}
	}
}
