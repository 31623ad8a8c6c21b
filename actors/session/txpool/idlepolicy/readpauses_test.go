package idlepolicy

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

func TestOnlyAReaderThatPausesIsReleasedEarly(t *testing.T) {
	type request struct {
		obstacle readonly.Obstacle
		thenIdle time.Duration
	}
	var (
		lastRead  = request{readonly.None, MinIdle}
		quickRead = request{readonly.None, MinIdle - 1}
		write     = request{readonly.Writes, 0}
		openEdit  = request{readonly.Writes, time.Minute}
	)
	for name, tt := range map[string]struct {
		history []request
		want    time.Duration
	}{
		"a new client":         {nil, MinIdle},
		"single reads":         {[]request{lastRead, lastRead, lastRead}, minIdleAfterPauses},
		"bursts":               {[]request{quickRead, lastRead, quickRead, lastRead}, MinIdle},
		"a burst begins":       {[]request{lastRead, lastRead, quickRead}, MinIdle},
		"writes between reads": {[]request{lastRead, write, lastRead, write}, minIdleAfterPauses},
		"pauses after writes":  {[]request{openEdit, openEdit}, MinIdle},
	} {
		c := Client{Reason: InTransaction, SurvivesLoss: true}
		for _, r := range tt.history {
			c.Obstacle = r.obstacle
			c.ReadPauses.BeginIdle(Next(&c, Timer, Quiet, 0))
			c.ReadPauses.EndIdle(r.thenIdle)
		}
		c.Obstacle = readonly.None
		c.Done = c.Done.With(CheckCode)
		first := Next(&c, Timer, Routine, 0)
		if first.Step != Keep || first.After != tt.want || Next(&c, Timer, Routine, tt.want).Step != EndTransaction {
			t.Errorf("%s: %+v, want a release after %v", name, first, tt.want)
		}
		if d := Next(&c, Timer, Quiet, minIdleAfterPauses); d.Step != Keep || d.After != MinIdle-minIdleAfterPauses {
			t.Errorf("%s, without demand: %+v", name, d)
		}
	}
}
