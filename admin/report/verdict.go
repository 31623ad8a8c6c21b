package report

import (
	"fmt"
	"slices"
)

// verdict is a conclusion of the whole report. next is the advice if the report has no Steps.
type verdict struct {
	applies    func(*Bucket) bool
	text, next string
	figures    func([]*Bucket) string // the sentences that follow text; may be nil
}

func hasStatus(s Status) func(*Bucket) bool { return func(b *Bucket) bool { return b.Status == s } }

const readyVerdict = "Ready for transaction pooling"

const waitAdvice = "See what uses the connections, and raise max_connections if the server can take more. First run: sluice status"

const noBenefitAdvice = "If you cannot change the programs, set pooling: session, allow one connection for each program in max_connections, and reload. " +
	"Otherwise, remove the causes that are listed above. Then, to observe again, run: sluice report --reset"

// verdicts is in order of precedence: those that call for an action come first.
var verdicts = []verdict{
	{applies: (*Bucket).isShort, text: "Requests wait for connections", next: waitAdvice},
	{applies: hasStatus(Ready), text: readyVerdict, figures: describeForecast},
	{applies: hasStatus(Switching), text: "Restart the observed programs"},
	{applies: (*Bucket).mayShrink, text: "Lower max_connections", figures: describeLowerLimit},
	{applies: hasStatus(NoBenefit), text: "Keep session pooling", next: noBenefitAdvice, figures: describeIdleHolders},
	{applies: hasStatus(Measured), text: "Keep max_connections", next: "When the load changes, run: sluice report", figures: describeDay},
	{applies: hasStatus(TooLittleData), text: "Too little data", next: "Let the programs work for a busy day, until they close. Then run: sluice report"},
	{applies: hasStatus(NotObserved), text: "Observe mode is off", next: "Set pooling: observe, reload, and restart the programs."},
}

// isShort reports whether the limit has caused a wait beyond the safe one. Without a complete history, it reports
// whether clients wait for the limit now, or the measured use regularly exceeds it.
func (b *Bucket) isShort() bool {
	if b.Status == Measured && b.Day != nil && !b.Day.Incomplete {
		return b.Day.suffered > SafeWait
	}
	return b.Waiting > 0 || b.Status == Measured && min(b.Measured.P99, b.Measured.Peak) > b.MaxConnections
}

// mayShrink reports whether the measured use allows a lower limit.
func (b *Bucket) mayShrink() bool {
	return b.Status == Measured && b.RecommendedConnections < b.MaxConnections
}

// decide sets the first verdict that applies to any bucket.
func (r *Report) decide(s settings) {
	for _, v := range verdicts {
		buckets := r.bucketsWhere(v.applies)
		if len(buckets) == 0 {
			continue
		}
		r.Verdict = v.text
		if len(r.Buckets) > 1 {
			r.Verdict += fmt.Sprintf(" in %d of %d buckets", len(buckets), len(r.Buckets))
		}
		if v.text == readyVerdict {
			r.Verdict += describeExceptions(buckets)
		}
		if v.text == readyVerdict && slices.ContainsFunc(buckets, (*Bucket).lacksInspection) {
			r.Verdict += ", once sluice verify has found inspection safe"
		}
		r.Verdict += "."
		if v.figures != nil {
			r.Verdict += v.figures(buckets)
		}
		if s.partial {
			r.Verdict += " Some nodes are not included."
		}
		if len(r.Steps) == 0 {
			r.Next = v.next
		}
		return
	}
	r.Verdict = "No node has answered with a bucket."
	r.Next = "To check the nodes, run: sluice status"
}

func (r *Report) bucketsWhere(applies func(*Bucket) bool) (found []*Bucket) {
	for i := range r.Buckets {
		if applies(&r.Buckets[i]) {
			found = append(found, &r.Buckets[i])
		}
	}
	return found
}
