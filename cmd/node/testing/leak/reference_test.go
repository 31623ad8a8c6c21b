package leak

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/sandbox"
)

// sessionEntry is an entry of the T-SQL reference that concerns session state.
type sessionEntry struct{ entry, sample, undo, observe string }

const sessionTable = "../../../../analysis/statement/testdata/sessionstate.txt"

// sessionEntries returns the entries that clients run, in the order of the table.
var sessionEntries = sync.OnceValues(func() (played []sessionEntry, err error) {
	table, err := os.ReadFile(sessionTable)
	if err != nil {
		return nil, err
	}
	unplayed, err := unplayedEntries()
	if err != nil {
		return nil, err
	}
	for l := range strings.Lines(string(table)) {
		f := strings.Split(strings.TrimSpace(l)+" ", " | ")
		if len(f) < 5 || strings.HasPrefix(l, "#") {
			continue
		}
		for i := range f {
			f[i] = strings.TrimSuffix(strings.TrimSpace(f[i]), "-")
		}
		if unplayed[f[0]] == "" {
			// Object IDs differ between servers.
			played = append(played, sessionEntry{f[0], f[2], f[3], objectNumber.ReplaceAllString(f[4], "SIGN($0)")})
		}
	}
	return played, nil
})

var objectNumber = regexp.MustCompile(`OBJECT_ID\('[^']*'\)`)

// unplayedEntries returns the reason why each remaining entry is skipped.
func unplayedEntries() (map[string]string, error) {
	marks, err := os.ReadFile("testdata/unplayed.txt")
	if err != nil {
		return nil, err
	}
	unplayed, why := map[string]string{}, ""
	for l := range strings.Lines(string(marks)) {
		l = strings.TrimSpace(l)
		if reason, ok := strings.CutPrefix(l, "# "); ok {
			why = reason
		} else if l != "" {
			unplayed[l] = why
		}
	}
	return unplayed, nil
}

// runReferenceEntry runs the sample of a reference entry, observes its effect, and undoes it.
func (p *player) runReferenceEntry() error {
	entries, err := sessionEntries()
	if err != nil {
		return err
	}
	e := pickRandom(p.r, entries...)
	p.step += " (" + e.entry + ")"
	// Give each client its own lock names, because the two servers could grant a
	// contested lock to different clients.
	for _, text := range []*string{&e.sample, &e.observe, &e.undo} {
		*text = strings.ReplaceAll(*text, "'r'", fmt.Sprintf("'r of %v%s'", p.clientIndex, p.run.tag))
	}
	for _, text := range []string{e.sample, "SELECT 1", e.observe} {
		if text == "" {
			continue
		}
		if err := p.batch("%s", text); err != nil {
			return err
		}
	}
	if e.undo == "" {
		return p.reconnect() // some of this state survives a reset
	}
	if err := p.batch("%s", e.undo); err != nil || e.observe == "" {
		return err
	}
	return p.batch("%s", e.observe)
}

// Every reference entry either works as documented on the embedded server, or has a listed reason
// for being skipped.
func TestLeakReference(t *testing.T) {
	needsEmbedded(t, "it tests the embedded server")
	entries, err := sessionEntries()
	if err != nil || len(entries) == 0 {
		t.Fatal("nothing is played: ", err)
	}
	s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}})
	for _, e := range entries {
		c := nodetest.Conn(t, nodetest.DSN(s.Addr(), "app1"))
		for _, text := range []string{e.sample, e.observe, e.undo} {
			if text == "" {
				continue
			}
			switch _, err := c.ExecContext(t.Context(), text); nodetest.SQLError(err) {
			case 40517, 102, 156, 195, 208, 2715, 2812, 1088, 15151, 137, 4902, 1767:
				t.Errorf("%s: %s: %v", e.entry, text, err)
			}
		}
	}
	table, err := os.ReadFile(sessionTable)
	if err != nil {
		t.Fatal(err)
	}
	unplayed, err := unplayedEntries()
	if err != nil {
		t.Fatal(err)
	}
	for entry, why := range unplayed {
		if why == "" {
			t.Errorf("%s: why is it not played?", entry)
		}
		if !strings.Contains(string(table), "\n"+entry+" | ") {
			t.Errorf("%s is not in the table", entry)
		}
	}
}
