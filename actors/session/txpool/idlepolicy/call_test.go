package idlepolicy

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

func TestCallThatHasOnlyReadIsNotHeldLikeAWrite(t *testing.T) {
	usual, checked := ReadPauses{reads: pauseThreshold}, Steps(0).With(CheckCode)
	for name, tt := range map[string]struct {
		call   Call
		pauses ReadPauses
		done   Steps
		idle   time.Duration
		step   Step
		after  time.Duration
	}{
		"right after the call":        {UncheckedCall, usual, 0, 0, Keep, minIdleAfterPauses},
		"after a short pause":         {UncheckedCall, usual, 0, minIdleAfterPauses, CheckCode, 0},
		"the code only reads":         {ReadingCall, usual, checked, minIdleAfterPauses, AskTransaction, 0},
		"the code writes":             {UncheckedCall, usual, checked, minIdleAfterPauses, Keep, MinIdle - minIdleAfterPauses},
		"the code writes, much later": {UncheckedCall, usual, checked, MinIdle, AskTransaction, 0},
		"the client sends bursts":     {UncheckedCall, ReadPauses{}, 0, minIdleAfterPauses, Keep, MinIdle - minIdleAfterPauses},
		"the request itself writes":   {NoReadingCall, usual, 0, minIdleAfterPauses, Keep, MinIdle - minIdleAfterPauses},
	} {
		c := Client{
			Reason: InTransaction, InDoubt: true, Obstacle: readonly.Failed, AskAfter: Delay{InDemand: MinIdle, Quiet: time.Second},
			Call: tt.call, ReadPauses: tt.pauses, Done: tt.done,
		}
		if d := Next(&c, Timer, Routine, tt.idle); d.Step != tt.step || d.After != tt.after {
			t.Errorf("%s: %+v, want step %d after %v", name, d, tt.step, tt.after)
		}
	}
}
