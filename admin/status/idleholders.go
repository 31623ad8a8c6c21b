package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/analysis/inspect"
	"sluice.internal/sluice.git/analysis/readonly"
)

// An idle holder is a client in transaction pooling that has kept a connection for a second or more, and is not using
// it (session.Doing.IdleHold).

// holderGroup counts the idle holders of one row of SHOW POOLING.
type holderGroup struct {
	count      int64
	statements map[string]int64 // idle holders, by the result of holdingStatement
	help       string
}

func (g *holderGroup) add(n int64, statement string) {
	g.count += n
	if statement == "" {
		return
	}
	if g.statements == nil {
		g.statements = map[string]int64{}
	}
	g.statements[statement] += n
}

// commonestStatement returns the statement that most often makes the group's clients keep their connections, or "".
func (g *holderGroup) commonestStatement() string {
	return commonest(g.statements, func(n int64) int64 { return n })
}

// commonest returns the key with the highest count, the first in alphabetical order among equals.
func commonest[V any](all map[string]V, count func(V) int64) (key string) {
	var most int64
	for _, k := range slices.Sorted(maps.Keys(all)) {
		if n := count(all[k]); n > most {
			key, most = k, n
		}
	}
	return key
}

// holdingStatement returns the statement, without literals, that makes a client keep its connection.
func holdingStatement(d *session.Doing) string {
	switch {
	case d.Idle && len(d.Pins) > 0:
		return cmp.Or(d.Pins[0].Statement, d.Pins[0].Name)
	case d.Idle:
		return d.Blamed
	case d.Shape != nil:
		return d.Text
	}
	return ""
}

// holdsDespiteWaiters reports whether a client keeps its connection however long other clients wait. The remaining
// kinds of idle holders usually lose their connection when requests wait.
func holdsDespiteWaiters(d *session.Doing) bool {
	switch {
	case d.IdleHold == "", !d.Idle: // Sluice frees the connection of an unread result by buffering it
		return false
	case len(d.Pins) > 0: // an unread-code pin ends with a lookup, or its connection is reclaimed
		return d.Pins[0].Reason != unseenCode
	}
	return !d.Obstacle.Temporary()
}

// IdleHolders counts the clients that keep a connection of one bucket without using it, on one node or several. Its
// zero value is empty.
type IdleHolders struct {
	total    int64
	byReason map[string]*holderGroup // by the column "why"
}

func (h *IdleHolders) add(why, help string, n int64, statement string) {
	if h.byReason == nil {
		h.byReason = map[string]*holderGroup{}
	}
	if h.byReason[why] == nil {
		h.byReason[why] = &holderGroup{help: help}
	}
	h.byReason[why].help = sharedRemedy(h.byReason[why].help, help)
	h.byReason[why].add(n, statement)
	h.total += n
}

// sharedRemedy chooses between the remedies of two clients with the same reason. It prefers one that suits both.
func sharedRemedy(first, second string) string {
	if remedy.SuitsUnchangeable(second) && !remedy.SuitsUnchangeable(first) {
		return second
	}
	return first
}

// AddRow adds a row of SHOW POOLING, and returns its number of idle holders.
func (h *IdleHolders) AddRow(r Row) int64 {
	n := r.Int("idle_holders")
	if n > 0 {
		h.add(r["why"], r["what_helps"], n, r["statement"])
	}
	return n
}

// Crowd reports whether the idle holders have so many of limit connections that an operator should know: half if
// clients wait, and otherwise the share at which SluiceIdleHolders alerts. It is false for a single idle holder, which is
// normal in a tiny pool.
func (h *IdleHolders) Crowd(limit int64, clientsWait bool) bool {
	percent := int64(80)
	if clientsWait {
		percent = 50
	}
	return h.total > 1 && limit > 0 && 100*h.total >= percent*limit
}

// NoticeableWait is the wait at which a queue is more than the time to open or reset a connection.
const NoticeableWait = noisyWait

// Describe returns the finding and the remedy for a pool of the given size. There must be an idle holder.
func (h *IdleHolders) Describe(pool int64) (text, help string) {
	why := commonest(h.byReason, func(g *holderGroup) int64 { return g.count })
	g := h.byReason[why]
	text = idleHolders.newFinding("idle clients keep %d of %d connections. The most common reason, for %d of them: %s", h.total, pool, g.count, why).text
	if s := g.commonestStatement(); s != "" {
		text += fmt.Sprintf(". Example: %.200s", s)
	}
	if usual, specific := SplitTransactionRemedy(g.help); specific != "" {
		return text, specific + " Otherwise, " + strings.ToLower(usual[:1]) + usual[1:]
	}
	return text, g.help
}

// explainIdleHolders reports idle holders that crowd the bucket, or that explain the node's queue.
func (l *load) explainIdleHolders(c circumstances) (why finding, help string) {
	pool := c.limit
	switch {
	case l.idleHolders.Crowd(c.limit, c.overloaded || c.oldestWait >= noisyWait):
	case c.oldestWait >= noisyWait && 2*l.idleHolders.total > int64(l.inUse):
		pool = int64(l.inUse)
	default:
		return finding{}, ""
	}
	text, help := l.idleHolders.Describe(pool)
	return finding{idleHolders, text}, help
}

// AwaitsSlowInspection replaces the usual remedy for idle transactions while the inspection query limits the pool.
const AwaitsSlowInspection = "Those that have only read wait for the slow inspection query. Follow the advice on that."

// ReadersAreReleased precedes the usual remedy for idle transactions that Sluice may yet release.
const ReadersAreReleased = "Sluice releases those without a write or lock. For the others: "

// SplitTransactionRemedy takes apart a text that transactionRemedy has built. It has to parse the text, because other
// nodes send only that, in the column what_helps of SHOW POOLING.
//
// usual is the advice for every idle transaction, which begins with "Commit sooner." or is remedy.AllowForEdits.
// specific is what follows it, if anything: the advice for one cause, such as "To release those that have only read, ...". Any text before the usual
// advice, such as ReadersAreReleased, is dropped. Both results are empty if help does not contain the usual advice.
func SplitTransactionRemedy(help string) (usual, specific string) {
	// The usual advice also suggests idle_transaction_timeout, unless the bucket already has one. The short form is a
	// prefix of the long form, so the long form must be tried first.
	longForm := remedy.For(remedy.IdleInTransaction)
	shortForm := remedy.Applied{IdleTimeout: true}.For(remedy.IdleInTransaction)
	for _, form := range []string{longForm, shortForm, remedy.AllowForEdits} {
		if _, rest, found := strings.Cut(help, form); found {
			return form, strings.TrimSpace(rest)
		}
	}
	return "", ""
}

// transactionRemedy returns the remedy for idle transactions that cannot be released for the reason o, which may be None.
func transactionRemedy(o readonly.Obstacle, inspection inspect.Status, applied remedy.Applied) string {
	help := applied.For(remedy.IdleInTransaction)
	switch {
	case o == readonly.Disabled && applied.ReleasesReaders:
		return help + " To release those that have only read, reconnect the clients, which keep the pin settings of their login."
	case o == readonly.Disabled:
		return help + " To release those that have only read, remove transaction from pins.raise."
	case o == readonly.UnrestorableValue && !applied.Unchangeable:
		return help + " The application reads @@ERROR or @@ROWCOUNT of an earlier batch where Sluice cannot supply it, as in a procedure. Read the value in the batch that sets it."
	case inspection.Limiting > 0 && (o.Inspectable() || o.Temporary()):
		return AwaitsSlowInspection
	case o.Inspectable() && inspection.Mode == inspect.Active:
		return ReadersAreReleased + help
	case !o.Inspectable():
	case inspection.Mode == inspect.Off && !applied.Inspection:
		return help + " " + remedy.Inspect
	case inspection.Mode == inspect.Inactive:
		return help + " Restore pool.inspect_transactions, which is inactive: " + inspection.Detail + "."
	}
	return help
}

// explainInspection returns the row of SHOW POOLING for a bucket on which pool.inspect_transactions is slow or
// inactive, or zero values.
//
// Inspection needs a second slot, which a node of a fleet gets only on demand. So having only one slot
// is reported as a problem only if requests wait, or if max_connections is 1.
func explainInspection(s inspect.Status, h BucketHealth) (why finding, help string) {
	if took := s.Limiting.Round(time.Millisecond); took > 0 {
		return slowInspection.newFinding("its query takes %v, so a connection serves only one inspected transaction every %v, and clients wait", took, inspect.Interval(took)),
			"The query reads all locks of the server, so look for a job that holds many. Or raise max_connections; see sizing.md."
	}
	if s.Mode != inspect.Inactive {
		return finding{}, ""
	}
	why = inspectionInactive.newFinding("%.500s", s.Detail)
	if s.Reason == inspect.OneSlot && h.Waiting == 0 && h.Limit > 1 {
		return finding{text: why.text}, "The node asks the fleet for another slot when requests wait."
	}
	return why, "Until then, idle transactions that may have written keep their connections."
}
