package admincmd

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/admin/fleetsummary"
	"sluice.internal/sluice.git/admin/status"
	"sluice.internal/sluice.git/cmd/node/cli/tableview"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
	"sluice.internal/sluice.git/internal/plural"
	"sluice.internal/sluice.git/internal/wait"
)

// section is a list under a heading. Only its first entries are shown if the screen is too small.
type section struct {
	heading string
	entries [][]string // the lines of each entry
	rest    func(shown int) string
	shown   int
}

// Text formats the snapshot for the screen's width. lines is the maximum height, or 0 for no limit.
// Text shortens the lists to fit, but shows at least one entry of each list that it prints, so the
// result can still be taller.
func (s Snapshot) Text(screen terminal.Screen, lines int) string {
	v := view{screen}
	title := v.title(s)
	problems, errors, unshared := v.sentences("PROBLEMS", terminal.Red, s.ProblemTexts()), v.errors(s), v.unshared(s)
	blockers, guesses, advice := v.headBlockers(s), v.guessedBlockers(s), v.advice(s)
	saved := v.sentences("SAVED TABLES", terminal.Plain, s.SavedTableTexts())
	sections := slices.DeleteFunc([]*section{
		problems, blockers, guesses, advice, errors, v.waiters(s), v.suspects(s), v.holders(s), unshared, v.nodes(s), v.buckets(s), saved,
	}, func(c *section) bool { return len(c.entries) == 0 })
	used := len(title)
	for _, c := range sections {
		c.shown = 1
		if lines == 0 {
			c.shown = len(c.entries)
		}
		used += c.height()
	}
	// On a small screen, drop the saved tables and up to two tables at the end, to leave room for the explanations.
	for range 2 + min(len(saved.entries), 1) {
		if last := len(sections) - 1; lines > 0 && used > lines && len(blockers.entries)+len(guesses.entries)+len(advice.entries)+len(errors.entries)+len(unshared.entries) > 0 && last > 0 {
			used, sections = used-sections[last].height(), sections[:last]
		}
	}
	for grew := lines > 0; grew; {
		grew = false
		for _, c := range sections {
			// Two more entries may fit where one does not. If they complete the list, the line that
			// counts the omitted entries is no longer needed.
			for _, step := range []int{1, 2} {
				was, before := c.shown, c.height()
				c.shown = min(was+step, len(c.entries))
				if c.shown > was && used+c.height()-before <= lines {
					used, grew = used+c.height()-before, true
					break
				}
				c.shown = was
			}
		}
	}
	all := title
	for _, c := range sections {
		all = append(append(all, "", screen.Paint(terminal.Bold, c.heading)), slices.Concat(c.entries[:c.shown]...)...)
		if c.shown < len(c.entries) {
			all = append(all, screen.Paint(terminal.Dim, tableview.Shorten(c.rest(c.shown), screen.Width)))
		}
	}
	return strings.Join(all, "\n") + "\n"
}

func (c *section) height() int {
	lines := 2 // a blank line and the heading
	for _, e := range c.entries[:c.shown] {
		lines += len(e)
	}
	if c.shown < len(c.entries) {
		lines++
	}
	return lines
}

// indent precedes all lines of an entry but the first.
const indent = "  "

type view struct{ terminal.Screen }

// countSetAside returns the number of requests that are set aside for the listed blockers. They do not count as waiting.
func countSetAside(s Snapshot) (n int64) {
	for _, h := range s.Holders {
		n += h.SetAside
	}
	return n
}

func (v view) title(s Snapshot) []string {
	text := fmt.Sprintf("%s at %s: %s, %s, %s, %d waiting", strings.ToUpper(s.Status), s.Time.Format(time.TimeOnly),
		plural.Count(len(s.Nodes), "node"), plural.Count(len(s.Buckets), "bucket"), plural.Count(s.Clients, "client"), s.Waiting)
	if n := countSetAside(s); n > 0 {
		text += fmt.Sprintf(", %d set aside", n)
	}
	if n := s.UncheckedBuckets(); n > 0 {
		text += "; " + plural.Count(n, "bucket") + " unchecked"
	}
	color := terminal.Green
	if !s.OK() {
		color = terminal.Red
	}
	lines := tableview.Wrap(text, v.Width)
	for i := range lines {
		lines[i] = v.Paint(color, lines[i])
	}
	return lines
}

// sentences makes a section of texts. Each is wrapped, and cut after three lines.
func (v view) sentences(heading string, color terminal.Color, texts []string) *section {
	const most = 3
	c := &section{heading: heading, rest: func(shown int) string { return fmt.Sprintf("and %d more (--all)", len(texts)-shown) }}
	width := max(v.Width-len(indent), 0)
	for _, text := range texts {
		lines := tableview.Wrap(status.Printable(text), width)
		if len(lines) > most {
			lines = append(lines[:most-1], tableview.Shorten(strings.Join(lines[most-1:], " "), width))
		}
		for i := range lines {
			if lines[i] = v.Paint(color, lines[i]); i > 0 {
				lines[i] = indent + lines[i]
			}
		}
		c.entries = append(c.entries, lines)
	}
	return c
}

func (v view) errors(s Snapshot) *section {
	var texts []string
	for _, e := range s.Errors {
		text := fmt.Sprintf("%s: %d %s, such as %s: %s", e.Bucket, e.Count, e.Cause, cmp.Or(identity(e.User, e.Database, e.App), e.Address), strings.TrimPrefix(e.Message, "Sluice: "))
		texts = append(texts, strings.TrimPrefix(text, ": "))
	}
	return v.sentences("ERRORS IN THE LAST MINUTE", terminal.Yellow, texts)
}

func (v view) unshared(s Snapshot) *section {
	var texts []string
	for _, u := range s.Unshared {
		if len(s.Nodes) > 1 { // the client may be on another node
			u.Remedy = strings.ReplaceAll(u.Remedy, "SHOW ", "FLEET SHOW ")
		}
		text := u.Why
		if u.Connections > 0 {
			text = fmt.Sprintf("%s%s, up to %s, %s", plural.Count(u.Connections, "connection"), identity("", "", u.Apps), fleetsummary.Age(u.LongestMS), u.Why)
		}
		texts = append(texts, fmt.Sprintf("%s on %s: %s. %s", u.Bucket, u.Node, text, u.Remedy))
	}
	return v.sentences("NOT SHARED", terminal.Plain, texts)
}

func (v view) waiters(s Snapshot) *section {
	var texts []string
	for _, w := range s.Waiters {
		texts = append(texts, fmt.Sprintf("%s on %s: %d of %s, up to %s: %s", w.Bucket, w.Node, w.Clients, identity(w.User, w.Database, w.App), fleetsummary.Age(w.OldestWaitMS), w.Why))
	}
	c := v.sentences("WAITING", terminal.Yellow, texts)
	// Add the remedy for a user's or tenant's limit. Other sections have those for a full pool or an unavailable bucket.
	for _, reason := range []wait.Reason{wait.UserLimit, wait.TenantLimit} {
		if i := slices.IndexFunc(s.Waiters, func(w fleetsummary.Waiters) bool { return w.Reason == reason }); i >= 0 {
			c.entries[i] = append(c.entries[i], v.indented(s.Waiters[i].Remedy)...)
		}
	}
	return c
}

// advice puts each remedy on its own lines, so that truncating a long finding does not cut the remedy off.
func (v view) advice(s Snapshot) *section {
	var texts []string
	for _, a := range s.Advice {
		texts = append(texts, a.Finding())
	}
	c := v.sentences("ADVICE", terminal.Yellow, texts)
	for i, a := range s.Advice {
		c.entries[i] = append(c.entries[i], v.indented(a.Remedy)...)
	}
	return c
}

func (v view) indented(text string) []string {
	lines := tableview.Wrap(status.Printable(text), max(v.Width-len(indent), 0))
	for i := range lines {
		lines[i] = indent + lines[i]
	}
	return lines
}

// identity returns a short label for clients, so that the reason after it stays visible.
func identity(user, database, app string) string {
	short := func(s string) string { return tableview.Shorten(status.Printable(s), 30) }
	text := short(user)
	if database != "" {
		text += "@" + short(database)
	}
	if app != "" {
		text += " (" + short(app) + ")"
	}
	return text
}

func (v view) nodes(s Snapshot) *section {
	rows := [][]string{{"NODE", "STATUS", "VERSION", "UPTIME", "CLIENTS", "IN USE", "WAITING"}}
	for _, n := range s.Nodes {
		if n.Status == fleetsummary.Unknown {
			rows = append(rows, []string{n.Name, n.Status, "-", "-", "-", "-", "-"})
		} else {
			rows = append(rows, []string{n.Name, n.Status, n.Version, fleetsummary.Age(n.UptimeS * 1000), number(n.Clients), number(n.InUse), number(n.Waiting)})
		}
	}
	return v.table(rows)
}

func (v view) buckets(s Snapshot) *section {
	rows := [][]string{{"BUCKET", "STATUS", "IN USE", "OPEN", "LIMIT", "WAITING", "LONGEST", "CLIENTS", "POOLING"}}
	for _, b := range s.Buckets {
		longest := "-"
		if b.OldestWaitMS > 0 {
			longest = fleetsummary.Age(b.OldestWaitMS)
		}
		clients := "-"
		if b.Pooling != "" {
			clients = number(b.Clients)
		}
		rows = append(rows, []string{b.ID, b.StatusLabel(), number(b.InUse), number(b.Open), number(b.Limit), number(b.Waiting), longest, clients, cmp.Or(b.Pooling, "-")})
	}
	return v.table(rows)
}

// table makes a section of a heading and rows that begin with a name and a status.
func (v view) table(rows [][]string) *section {
	const gap, minName = "  ", 8
	widths, total := make([]int, len(rows[0])), 0
	for i := range widths {
		for _, row := range rows {
			row[i] = status.Printable(row[i])
			widths[i] = max(widths[i], tableview.Width(row[i]))
		}
		total += len(gap) + widths[i]
	}
	if over := total - len(gap) - v.Width; v.Width > 0 && over > 0 {
		widths[0] = max(widths[0]-over, min(widths[0], minName))
	}
	line := func(row []string) string {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = tableview.Pad(tableview.Shorten(cell, widths[i]), widths[i], i > 1)
		}
		return tableview.Shorten(strings.Join(cells, gap), v.Width)
	}
	c, rows := &section{heading: line(rows[0])}, rows[1:]
	for _, row := range rows {
		color := terminal.Plain
		if !fleetsummary.IsFine(row[1]) {
			color = terminal.Red
		}
		c.entries = append(c.entries, []string{v.Paint(color, line(row))})
	}
	c.rest = func(shown int) string {
		state := "all ok"
		if slices.ContainsFunc(rows[shown:], func(row []string) bool { return row[1] == fleetsummary.Unchecked }) {
			state = "all ok or unchecked"
		}
		if bad := len(slices.DeleteFunc(slices.Clone(rows[shown:]), func(row []string) bool { return fleetsummary.IsFine(row[1]) })); bad > 0 {
			state = fmt.Sprintf("%d not ok", bad)
		}
		return fmt.Sprintf("and %d more, %s (--all)", len(rows)-shown, state)
	}
	return c
}

func number(n int64) string { return strconv.FormatInt(n, 10) }
