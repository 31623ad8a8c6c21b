package report

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/observation/readiness"
)

// Hint describes one behavior of a bucket's programs, and what follows from it for a setting.
type Hint struct {
	Title    string   `json:"title"`
	Setting  string   `json:"setting,omitempty"`
	Evidence Evidence `json:"evidence"`
	Text     string   `json:"text"`
}

// Evidence says whether a behavior was observed. No value means that it never occurs.
type Evidence string

// The values of Evidence.
const (
	Seen    Evidence = "seen"
	NotSeen Evidence = "not_seen"
	Unknown Evidence = "unknown" // it was not seen, and could not have been seen for some clients
)

// addHints describes the observed programs.
func (b *Bucket) addHints(s settings, now time.Time) {
	p := &b.Programs
	if !p.Known() || b.Measures() {
		return
	}
	b.Observed = fmt.Sprintf("%s of %s in %v. What was not seen in that time may still occur.", plural.Count(p.Requests, "request"), plural.Count(p.Clients, "client"), age(b.Since, now))
	for _, topic := range []struct {
		title, setting string
		describe       func(settings) (Evidence, string)
	}{
		{"Drivers", "", b.describeDrivers},
		{"Open after a read", "inspect_transactions", b.describeReaders},
		{"Commits after an error", "ignores_errors", b.describeCommits},
		{"Cancels", "", b.describeCancels},
		{"Second connections", "reserve_connections", b.describeSecondConnections},
		{"HOST_NAME()", "match_host_name", b.describeHostNames},
		{"Open edits and pins", "max_connections", b.describeHolders},
	} {
		evidence, text := topic.describe(s)
		if evidence == NotSeen && s.partial {
			evidence, text = Unknown, "Unknown for some nodes. "+text
		}
		b.Hints = append(b.Hints, Hint{topic.title, topic.setting, evidence, text})
	}
}

func (b *Bucket) describeDrivers(settings) (Evidence, string) {
	return Seen, formatDrivers(&b.Programs) + ". Test a program with each, in this order."
}

func formatDrivers(p *readiness.Programs) string {
	var list []string
	unlisted := p.Clients
	for _, d := range p.Drivers {
		list = append(list, fmt.Sprintf("%s with TDS %s (%s)", cmp.Or(d.Name, "unnamed driver"), d.TDS, plural.Count(d.Clients, "client")))
		unlisted -= d.Clients
	}
	if unlisted > 0 {
		list = append(list, fmt.Sprintf("others (%s)", plural.Count(unlisted, "client")))
	}
	return strings.Join(list, ", ")
}

func (b *Bucket) describeReaders(settings) (Evidence, string) {
	t := b.Programs.Transactions
	if t.OpenAfterRead == 0 {
		return NotSeen, fmt.Sprintf("Not seen in %s. Programs with autocommit off usually need inspect_transactions.", plural.Count(t.Count, "transaction"))
	}
	text := fmt.Sprintf("%d of %s stayed open without a known write or lock. ", t.OpenAfterRead, plural.Count(t.Count, "transaction"))
	if t.Unproven > 0 {
		text += fmt.Sprintf("For %d of them, only the server can show that there is none. ", t.Unproven)
	}
	if t.Kept > 0 {
		text += fmt.Sprintf("%d would keep a connection even with inspection; see the finding idle_in_transaction. ", t.Kept)
	}
	if t.Unproven+t.Kept == 0 {
		text += "Sluice could release all of them, but other procedures or a deployment can prevent that. "
	}
	if b.inspectionSaves() > 0 {
		text += "The estimated limit allows a connection for those that inspect_transactions may release."
	}
	return Seen, strings.TrimSpace(text)
}

func (b *Bucket) describeCommits(settings) (Evidence, string) {
	t := b.Programs.Transactions
	failed := plural.Count(t.Failed, "transaction") + " with an error or timeout"
	const keep = "Keep or set ignores_errors, unless you know that every program rolls back."
	switch {
	case t.Failed == 0:
		return NotSeen, fmt.Sprintf("Not seen in %s, but none had an error. %s", plural.Count(t.Count, "transaction"), keep)
	case t.CommitsAfterError == 0:
		return NotSeen, fmt.Sprintf("Not seen in %s. %s", failed, keep)
	}
	text := fmt.Sprintf("In %d of %s, the program committed without a rollback. ", t.CommitsAfterError, failed)
	if t.UnprotectedCommits == 0 {
		return Seen, text + "Keep ignores_errors."
	}
	return Seen, text + "Such programs need ignores_errors, so that their writes wait instead of failing."
}

func (b *Bucket) describeCancels(settings) (Evidence, string) {
	c, requests := b.Programs.Cancels, plural.Count(b.Programs.Requests, "request")
	unseen := fmt.Sprintf("The longest wait for a response was %v, so a longer command timeout would not have shown.", c.LongestWait.Round(time.Millisecond))
	switch {
	case c.Count == 0:
		return NotSeen, fmt.Sprintf("Not seen in %s. %s", requests, unseen)
	case c.Timeouts == 0:
		return Seen, fmt.Sprintf("Programs canceled %d of %s before any response, all within a second, which is too early for a usual timeout. %s", c.Count, requests, unseen)
	}
	return Seen, fmt.Sprintf("Programs canceled %d of %s before any response, %d of them after %s. That suggests a command timeout. "+
		"In a failover or queue that lasts longer, their requests fail. A program whose write times out must repeat it or roll back, or its commit fails.",
		c.Count, requests, c.Timeouts, timeoutSpan(c))
}

func timeoutSpan(c readiness.Cancels) string {
	seconds := func(d time.Duration) int { return int(d.Round(time.Second).Seconds()) }
	return span(seconds(c.Shortest), seconds(c.Longest)) + " s"
}

func (b *Bucket) describeSecondConnections(s settings) (Evidence, string) {
	p := b.Programs.Processes
	evidence, sentences := NotSeen, []string(nil)
	if p.ClientsWithoutID > 0 {
		evidence = Unknown
		sentences = append(sentences, fmt.Sprintf("Unknown for %s without a process ID.", plural.Count(p.ClientsWithoutID, "client")))
	}
	if b.observingNodes > 1 {
		evidence = Unknown
		sentences = append(sentences, "Unknown for a process whose connections are on different nodes.")
	}
	if p.SecondConnection > 0 {
		evidence = Seen
		sentences = slices.Insert(sentences, 0, fmt.Sprintf("%d of %s used a second connection during a transaction.", p.SecondConnection, plural.Count(p.Count, "process")))
	} else if p.Count > 0 {
		sentences = append(sentences, fmt.Sprintf("Not seen in %s.", plural.Count(p.Count, "process")))
	}
	return evidence, fmt.Sprintf("%s Such programs need at least %d reserve_connections (now %d), or they can stall the pool. Allow %d for each node.",
		strings.Join(sentences, " "), s.reserve(), b.lowestReserve, reservePerNode)
}

func (b *Bucket) describeHostNames(s settings) (Evidence, string) {
	p, text := &b.Programs, ""
	switch {
	case slices.ContainsFunc(b.Callers, Caller.readsHostName):
		text = "Stored code calls it. "
	case b.Unreadable.Total > 0 && p.HostNameClients > 0:
		text = "Unreadable code may call it. "
	case p.HostNameClients > 0:
	case s.ignoresHostName:
		return Unknown, "Not counted, because pool.match_host_name is false. HOST_NAME() returns the node's name."
	case !b.SearchedCode:
		return Unknown, fmt.Sprintf("Unknown for stored code, because Sluice has not read it; that needs a bucket login and a spare connection. Not seen in %s.", plural.Count(p.Requests, "request"))
	default:
		return NotSeen, fmt.Sprintf("Not seen in %s, or in the stored code that Sluice has read.", plural.Count(p.Requests, "request"))
	}
	text += fmt.Sprintf("%d of %s would share connections only with clients on the same host. ", p.HostNameClients, plural.Count(p.Clients, "client"))
	if b.Status == Ready {
		c := b.HostNameLogins
		text += fmt.Sprintf("In a pool without spare connections, that would cost a server login for %.0f%% of transactions, or %.1f per second. More hosts raise that share. ", 100*c.Share, c.PerSecond)
	}
	return Seen, text + status.HostNameRemedy
}

func (b *Bucket) describeHolders(settings) (Evidence, string) {
	p := &b.Programs
	if p.PeakEditsAtMost+p.PeakPins == 0 {
		return NotSeen, fmt.Sprintf("Not seen in %s. Each would keep one of max_connections.", plural.Count(p.Clients, "client"))
	}
	return Seen, fmt.Sprintf("Open edits peaked at %s, and pinned clients at %d. Each keeps a connection, so max_connections must exceed their sum.",
		span(p.PeakEdits, p.PeakEditsAtMost), p.PeakPins)
}

// span formats a range, or one number if high is not above low.
func span(low, high int) string {
	if high <= low {
		return strconv.Itoa(low)
	}
	return fmt.Sprintf("%d to %d", low, high)
}
