package storedcode

import (
	"context"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// Summaries exist only for code that has been called, but a transaction must know at its start which #tables later calls
// may use. So the definitions are scanned for such names, once for each stamp, and only if a client has saved tables.

// Beyond these limits, every name counts as mentioned.
const (
	maxMentioningModules = 1000
	maxMentions          = 4096
)

// mentionPattern finds the start of a name, which is all that is compared.
var mentionPattern = regexp.MustCompile(`#\w{0,32}`)

// TableMentions has the names of #tables that a database's stored code may use. It is immutable. Nil has every name.
type TableMentions map[string]struct{}

// Has reports whether stored code may name the table.
func (m TableMentions) Has(table string) bool {
	_, found := m[strings.ToLower(mentionPattern.FindString(table))]
	return found || m == nil || utf8.RuneCountInString(table) != len(table)
}

// mentionLister keeps a catalog's TableMentions up to date. The library's lock guards it.
type mentionLister struct {
	catalog *catalog
	task    task
	found   TableMentions
	stamp   string // of the check that preceded the scan
	// notBefore limits the scans of a database whose code changes all the time. It is zero before the first scan.
	notBefore time.Time
}

// MentionedTables returns the mentions in the client's database. If they are not known, it requests them and returns nil.
func MentionedTables(k *Client) TableMentions {
	if k.view == nil {
		return nil
	}
	defer k.view.lib.lock()()
	c := k.view.attach()
	d := c.databases[""]
	if d == nil {
		return nil
	}
	if c.mentions == nil {
		c.mentions = &mentionLister{catalog: c}
		c.mentions.task.job, c.mentions.task.slow = c.mentions.run, true
	}
	l := c.mentions
	if l.covers(d) {
		return l.found
	}
	if l.due() {
		k.view.use(nil)
		c.lib.submit(&l.task, requested)
	}
	return nil
}

func (l *mentionLister) covers(d *database) bool { return !l.notBefore.IsZero() && l.stamp == d.stamp }

func (l *mentionLister) due() bool { return !time.Now().Before(l.notBefore) }

// discard accepts a nil receiver, like size.
func (l *mentionLister) discard() {
	if l != nil {
		l.catalog.lib.scheduler.cancel(&l.task)
		l.catalog.mentions = nil
	}
}

func (l *mentionLister) size() int {
	const fixedBytes, bytesPerName = 300, 64
	if l == nil {
		return 0
	}
	return fixedBytes + bytesPerName*len(l.found)
}

func (l *mentionLister) run(ctx context.Context, w *worker) error {
	c := l.catalog
	unlock := c.lib.lockOnce()
	defer unlock()
	d := c.databases[""]
	if c.mentions != l || d == nil || !l.due() || l.covers(d) {
		return nil
	}
	stamp := d.stamp
	unlock()
	w.awaited = false
	var found TableMentions
	spent := w.queryTime
	err := c.withReader(ctx, w, func(_ reader, ask queryFunc) (err error) {
		found, err = readMentions(ask, c.key.Database)
		return err
	})
	if err != nil && (transient(err) || hasNumber(err, offlineErrors...)) {
		return err
	}
	defer c.lib.lock()()
	if c.mentions == l {
		l.found = found
		l.stamp = stamp
		l.notBefore = time.Now().Add(c.lib.routinePause(w.queryTime - spent))
		c.updateSize()
	}
	return nil
}

// readMentions returns nil if some definition is hidden.
func readMentions(ask queryFunc, database string) (TableMentions, error) {
	const rowText = 'T' // a definition; empty if the server withholds it
	text := "SELECT TOP " + strconv.Itoa(maxMentioningModules+1) + " CONCAT(N'T', m.definition" + collateBinary + ") FROM " + sqlquote.Name(database) +
		".sys.sql_modules m WITH (NOLOCK) WHERE m.definition IS NULL OR CHARINDEX(N'#', m.definition" + collateBinary + ") > 0" +
		unionAll + endMarkerSelect(database)
	rows, end, err := askForRow(ask, Query{Kind: roundtrip.CatalogReads, Text: text}, rowEnd)
	definitions := taggedRows(rows, rowText)
	if err != nil || end != string(rowPermission) || len(definitions) > maxMentioningModules {
		return nil, err
	}
	found := TableMentions{}
	for _, definition := range definitions {
		for _, name := range mentionPattern.FindAllString(definition, -1) {
			found[strings.Clone(strings.ToLower(name))] = struct{}{}
		}
		if definition == "" || len(found) > maxMentions {
			return nil, nil
		}
	}
	return found, nil
}
