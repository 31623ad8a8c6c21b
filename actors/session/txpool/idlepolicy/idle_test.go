package idlepolicy

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
)

func whileOff(c Client) Client {
	c.InspectionOff = true
	return c
}

func TestNext(t *testing.T) {
	const ms, s = time.Millisecond, time.Second
	after := func(c Client, step Step) Client {
		c.Done = c.Done.With(step)
		return c
	}
	open := func(o readonly.Obstacle) Client { return Client{Reason: InTransaction, Obstacle: o} }
	var (
		unchecked = open(readonly.None)
		caller    = after(unchecked, CheckCode) // the server must confirm its procedures
		reader    = after(Client{Reason: InTransaction, SurvivesLoss: true}, CheckCode)
		writer    = open(readonly.Writes)
		unread    = open(readonly.CodeNotYetRead)
		denied    = Client{Reason: InTransaction, Obstacle: readonly.UnreadableCode, AwaitsAccess: true}
		suspect   = Client{Reason: InTransaction, Obstacle: readonly.Writes, Inspection: InspectLater}
		askable   = after(Client{Reason: InTransaction, Obstacle: readonly.Writes, Inspection: InspectNow}, CheckCode)
		failed    = after(Client{Reason: InTransaction, LastValue: UnsavedLastValue}, CheckCode)
		checker   = after(Client{Reason: InTransaction, LastValue: ExpectedLastValue}, CheckCode)
		doubted   = Client{Reason: InTransaction, InDoubt: true, AskAfter: Delay{5 * s, 60 * s}}
		holder    = Client{Reason: AwaitsNextRead, Due: 9 * ms, CanSave: true}
		hidden    = Client{Reason: Pinned, Pinned: true, Reclaimable: true, Due: s}
		lender    = Client{Reason: UnreadCode, Pinned: true, LookupDue: true, Due: 250 * ms}
	)
	for name, tt := range map[string]struct {
		client Client
		cause  Cause
		demand Demand
		idle   time.Duration
		step   Step
		after  time.Duration
	}{
		"no backend":                  {Client{}, Lost, Quiet, 0, Keep, 0},
		"a reader that may go on":     {unchecked, Timer, Routine, 5 * ms, Keep, 15 * ms},
		"code is checked first":       {unchecked, Timer, Routine, 20 * ms, CheckCode, 0},
		"an idle reader":              {reader, Timer, Routine, 20 * ms, EndTransaction, 0},
		"a reader without demand":     {reader, Timer, Quiet, 80 * ms, Keep, 80 * ms},
		"a drain":                     {reader, Timer, Draining, 9 * s, Keep, s},
		"a caller without demand":     {caller, Timer, Quiet, s, EndTransaction, 0},
		"a refused release":           {after(caller, EndTransaction), Timer, Routine, s, Keep, s},
		"a busy reader":               {reader, Request, Routine, 0, Keep, 20 * ms},
		"a busy reader in a pause":    {reader, Request, Urgent, 0, EndTransaction, 0},
		"a reader that must move":     {reader, NeedsOther, Quiet, 0, EndTransaction, 0},
		"a reader in an upgrade":      {reader, Upgrade, Quiet, 0, EndTransaction, 0},
		"an observed reader":          {reader, Observed, Quiet, 20 * ms, EndTransaction, 0},
		"a writer":                    {writer, Timer, Urgent, 9 * s, Keep, 0},
		"a suspect without demand":    {suspect, Timer, Quiet, 500 * ms, Keep, 500 * ms},
		"a check for the console":     {suspect, Timer, Quiet, s, CheckCode, 0},
		"no inspection if quiet":      {askable, Timer, Quiet, 9 * s, Keep, s},
		"no early check while off":    {whileOff(suspect), Timer, Routine, 20 * ms, Keep, 20 * ms},
		"no inspection while off":     {whileOff(askable), Timer, Urgent, s, Keep, s},
		"a busy suspect":              {suspect, Timer, Quiet, 5 * ms, Keep, 15 * ms},
		"a suspect that is needed":    {askable, Timer, Urgent, 0, Inspect, 0},
		"a suspect's code is checked": {suspect, Timer, Routine, 20 * ms, CheckCode, 0},
		"a suspect's code is unread":  {after(suspect, CheckCode), Timer, Routine, s, Keep, s},
		"an inspection":               {askable, Timer, Routine, 20 * ms, Inspect, 0},
		"no inspection for a request": {askable, Request, Urgent, s, Keep, s},
		"a recent error":              {failed, Timer, Urgent, 5 * ms, Keep, 15 * ms},
		"an error without demand":     {failed, Timer, Quiet, 9 * s, Keep, s},
		"an old error":                {failed, Timer, Quiet, 60 * s, EndTransaction, 0},
		"an error in demand":          {failed, Timer, Routine, 20 * ms, EndTransaction, 0},
		"an error and a request":      {failed, Request, Urgent, 9 * s, Keep, s},
		"an error in an upgrade":      {failed, Upgrade, Quiet, 0, EndTransaction, 0},
		"an error that will be read":  {checker, Timer, Urgent, 9 * s, Keep, 0},
		"unread code":                 {unread, Timer, Routine, s, RunLookup, 0},
		"code that stays unread":      {after(unread, RunLookup), Timer, Routine, s, Keep, s},
		"observed unread code":        {unread, Observed, Quiet, s, Keep, s},
		"a missing permission":        {denied, Timer, Routine, s, Keep, s},
		"a loss before the check":     {unchecked, Lost, Quiet, 0, CheckCode, 0},
		"a reader's loss":             {reader, Lost, Quiet, 0, DropTransaction, 0},
		"a caller's loss":             {caller, Lost, Quiet, 0, Abandon, 0},
		"a loss in a hold":            {holder, Lost, Quiet, 0, Abandon, 0},
		"a recent doubt":              {doubted, Timer, Routine, 4500 * ms, Keep, 500 * ms},
		"a doubt in demand":           {doubted, Timer, Routine, 5 * s, AskTransaction, 0},
		"a doubt in a drain":          {doubted, Timer, Draining, 5 * s, AskTransaction, 0},
		"a doubt without demand":      {doubted, Timer, Quiet, 5 * s, Keep, s},
		"an old doubt":                {doubted, Timer, Quiet, 60 * s, AskTransaction, 0},
		"a request in doubt":          {doubted, Request, Urgent, 60 * s, Keep, 0},
		"a dependent request":         {doubted, Dependent, Quiet, 0, AskTransaction, 0},
		"a hold":                      {holder, Timer, Urgent, 0, Keep, 9 * ms},
		"an expired hold":             {Client{Reason: AwaitsNextRead}, Timer, Quiet, 0, Release, 0},
		"an error needs no hold":      {Client{Reason: AwaitsNextRead, Due: 9 * ms, LastValue: UnsavedLastValue}, Timer, Routine, 0, Release, 0},
		"a hold that costs nothing":   {Client{Reason: AwaitsNextRead, LastValue: UnsavedLastValue}, Timer, Quiet, 59 * s, Keep, s},
		"a hold for a procedure":      {Client{Reason: AwaitsNextRead, Due: 9 * ms, LastValue: ExpectedLastValue}, Timer, Urgent, 0, Keep, 9 * ms},
		"a hold after a doubt":        {after(holder, AskTransaction), Timer, Quiet, s, Release, 0},
		"a request after a doubt":     {after(holder, AskTransaction), Dependent, Quiet, s, Keep, 9 * ms},
		"a hold that cannot serve":    {holder, NeedsOther, Quiet, 0, Release, 0},
		"a hold in an upgrade":        {holder, Upgrade, Quiet, 0, SaveValues, 0},
		"saved values":                {after(holder, SaveValues), Upgrade, Quiet, 0, Release, 0},
		"values that cannot be saved": {Client{Reason: AwaitsNextRead, Due: ms}, Upgrade, Quiet, 0, Keep, ms},
		"uncertain state":             {Client{Reason: Pinned, NeedsReadBack: true, PinsOutdated: true}, Timer, Quiet, 0, ReadBack, 0},
		"outdated pins":               {Client{Reason: Pinned, PinsOutdated: true}, Timer, Quiet, 0, RevisePins, 0},
		"no pin":                      {Client{Reason: Pinned}, Timer, Quiet, 0, Release, 0},
		"a lasting pin":               {Client{Reason: Pinned, Pinned: true}, Pressure, Urgent, s, Keep, 0},
		"hidden code":                 {hidden, Timer, Urgent, s, Keep, s},
		"hidden code under pressure":  {hidden, Pressure, Quiet, s, Release, 0},
		"a starved lookup":            {lender, Timer, Quiet, 0, RunLookup, 0},
		"one lookup per review":       {after(lender, RunLookup), Timer, Quiet, 0, Keep, 250 * ms},
	} {
		if d := Next(&tt.client, tt.cause, tt.demand, tt.idle); d.Step != tt.step || d.After != tt.after {
			t.Errorf("%s: %+v, want step %d after %v", name, d, tt.step, tt.after)
		}
	}
}

func TestOnlyACheckedReaderLosesItsTransaction(t *testing.T) {
	checked := Steps(0).With(CheckCode)
	for _, c := range []Client{
		{},
		{Done: checked, InDoubt: true},
		{Done: checked, Obstacle: readonly.Writes},
		{Done: checked, Obstacle: readonly.CodeNotYetRead},
		{Done: checked.With(Inspect), Obstacle: readonly.Writes, Inspection: InspectNow},
	} {
		c.Reason = InTransaction
		c.SurvivesLoss = true
		c.Reclaimable = true
		for cause := range Observed + 1 {
			if d := Next(&c, cause, Urgent, time.Hour); d.Step == EndTransaction || d.Step == DropTransaction || d.Step == Release {
				t.Errorf("%+v, cause %d: step %d", c, cause, d.Step)
			}
		}
	}
}

func TestReaderIsShownAsSuchOnceItsCodeIsKnown(t *testing.T) {
	checked := Steps(0).With(CheckCode)
	for want, c := range map[readonly.Obstacle]Client{
		readonly.NotIdleLongEnough: {},
		readonly.CodeNotYetRead:    {Done: checked, AwaitsLookup: true},
		readonly.None:              {Done: checked},
	} {
		c.Reason = InTransaction
		if d := Next(&c, Timer, Quiet, MinIdle); d.Obstacle != want {
			t.Errorf("%+v: %v, want %v", c, d.Obstacle, want)
		}
	}
}
