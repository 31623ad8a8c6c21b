package clientstate

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

func TestDelayOfTheQuestionAfterAnError(t *testing.T) {
	for name, tt := range map[string]struct {
		number  int32
		wasOpen bool
		want    time.Duration
	}{
		"duplicate key":                  {2627, false, time.Hour},
		"lock timeout":                   {1222, true, time.Minute},
		"deadlock":                       {1205, true, 2 * time.Second},
		"missing table":                  {208, false, 2 * time.Second},
		"missing table in a transaction": {208, true, time.Minute},
	} {
		s := newShell()
		s.server = new(serversession.Session)
		s.obstacle = readonly.Writes
		s.values.Failed()
		c := Conclusion{state: &s.State}
		c.Effects = statement.Implicit | statement.Writes
		c.Response = &response.Summary{Failed: true, Error: &tds.ServerError{Number: tt.number}}
		c.Event.Unannounced = tt.wasOpen
		s.doubt = c.nextDoubt()
		if got := s.tranCountDelay().Quiet; got != tt.want {
			t.Errorf("%s: %v, want %v", name, got, tt.want)
		}
	}
}
