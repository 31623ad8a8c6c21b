package idlepolicy

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket/holding"
	"sluice.internal/sluice.git/analysis/readonly"
)

func TestHolding(t *testing.T) {
	afterError := Delay{InDemand: MinIdle, Quiet: QuietHold}
	for name, tc := range map[string]struct {
		client Client
		idle   time.Duration
		asked  bool
		want   holding.Kind
	}{
		"pin":             {Client{Reason: Pinned, Pinned: true}, 0, false, holding.Pin},
		"pinned reader":   {Client{Reason: InTransaction, Pinned: true, LastingPin: true}, 0, false, holding.Pin},
		"TDS 7.1 reader":  {Client{Reason: InTransaction, Pinned: true}, 0, false, holding.Available},
		"unread code":     {Client{Reason: UnreadCode, Pinned: true}, 0, false, holding.Other},
		"identity hold":   {Client{Reason: AwaitsNextRead, Due: 1}, 0, false, holding.Other},
		"error":           {Client{Reason: AwaitsNextRead, Due: 1, LastValue: UnsavedLastValue}, 0, false, holding.Available},
		"expected error":  {Client{Reason: AwaitsNextRead, Due: 1, LastValue: ExpectedLastValue}, 0, false, holding.Other},
		"reader":          {Client{Reason: InTransaction}, 0, false, holding.Available},
		"busy reader":     {Client{Reason: InTransaction, ReadPauses: ReadPauses{grace: 5}}, 0, false, holding.Other},
		"failed reader":   {Client{Reason: InTransaction, LastValue: UnsavedLastValue}, MinIdle, false, holding.Available},
		"expected value":  {Client{Reason: InTransaction, LastValue: ExpectedLastValue}, time.Hour, false, holding.Other},
		"edit":            {Client{Reason: InTransaction, Obstacle: readonly.Writes}, time.Hour, false, holding.Edit},
		"inspection off":  {Client{Reason: InTransaction, Obstacle: readonly.UnreadableCode, Inspection: InspectLater, InspectionOff: true}, 0, true, holding.Edit},
		"inspection":      {Client{Reason: InTransaction, Obstacle: readonly.Writes, Inspection: InspectLater}, 0, true, holding.Inspectable},
		"continued":       {Client{Reason: InTransaction, Obstacle: readonly.DynamicSQL, Inspection: InspectLater, Continued: true}, 0, true, holding.Uninspected},
		"continued write": {Client{Reason: InTransaction, Obstacle: readonly.Writes, Inspection: InspectLater, Continued: true}, 0, true, holding.Uninspected},
		"prolonged":       {Client{Reason: InTransaction, Obstacle: readonly.DynamicSQL, Inspection: InspectLater, Continued: true, Leased: ProlongedHold}, 0, true, holding.Prolonged},
		"slow search":     {Client{Reason: InTransaction, Obstacle: readonly.DynamicSQL, Inspection: InspectLater, Leased: ProlongedHold}, 0, true, holding.Inspectable},
		"known edit":      {Client{Reason: InTransaction, Obstacle: readonly.DynamicSQL, Inspection: InspectLater, Continued: true, Edited: true}, 0, true, holding.Edit},
		"continued error": {Client{Reason: InTransaction, Obstacle: readonly.DynamicSQL, Inspection: InspectNow, LastValue: UnsavedLastValue, Continued: true}, MinIdle, false, holding.Uninspected},
		"failed write":    {Client{Reason: InTransaction, Obstacle: readonly.Writes, Inspection: InspectNow, LastValue: UnsavedLastValue}, MinIdle, false, holding.Edit},
		"doubt, early":    {Client{Reason: InTransaction, InDoubt: true, Obstacle: readonly.Failed, AskAfter: afterError}, 0, false, holding.Other},
		"doubt":           {Client{Reason: InTransaction, InDoubt: true, Obstacle: readonly.Failed, AskAfter: afterError}, MinIdle, false, holding.Available},
		"doubt, dynamic":  {Client{Reason: InTransaction, InDoubt: true, Obstacle: readonly.UnreadableCode, AskAfter: afterError}, MinIdle, false, holding.Inspectable},
		"doubt, no query": {Client{Reason: InTransaction, InDoubt: true, AskAfter: Delay{InDemand: time.Hour}}, MinIdle, false, holding.Edit},
	} {
		if got := Holding(&tc.client, tc.idle, tc.asked); got != tc.want {
			t.Errorf("%s: kind %d, want %d", name, got, tc.want)
		}
	}
}
