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

func TestDelayOfTheQuestionForEachDoubt(t *testing.T) {
	const open, second, minute = inDoubt | probablyOpen, time.Second, time.Minute
	for name, tt := range map[string]struct {
		doubt           doubt
		obstacle        readonly.Obstacle
		failed          bool
		inDemand, quiet time.Duration
	}{
		"constraint in a writer": {open | constraintViolated, readonly.Writes, true, time.Hour, time.Hour},
		"error in a writer":      {open, readonly.Writes, true, 5 * second, minute},
		"error in a reader":      {open, readonly.None, true, 20 * time.Millisecond, minute},
		"error in autocommit":    {inDoubt, readonly.None, true, 0, 2 * second},
		"write":                  {open, readonly.Writes, false, 20 * time.Millisecond, second},
		"read":                   {inDoubt, readonly.None, false, 0, 0},
	} {
		s := newShell()
		s.server = new(serversession.Session)
		s.doubt, s.obstacle = tt.doubt, tt.obstacle
		if tt.failed {
			s.values.Failed()
		}
		if got := s.tranCountDelay(); got.InDemand != tt.inDemand || got.Quiet != tt.quiet {
			t.Errorf("%s: %+v, want %v on demand, and otherwise %v", name, got, tt.inDemand, tt.quiet)
		}
	}
}
