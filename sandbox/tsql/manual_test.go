package tsql

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// manualEntry is a statement from testdata/manual, with the result that SQL Server's manual
// documents. Entries are separated by empty lines. Each has the statement, followed by the lines of
// its result:
//
//	@ a | b   the columns of a result, where they matter
//	= 1 | x   a row; … stands for any text, and "= ..." for rows that vary
//	> text    a message
//	! 208 no  an error, with its number
//	~         unsupported here; the error must name a server that supports it
//
// Comment lines begin with #.
type manualEntry struct {
	sql, file string
	response  []string
	lacking   bool
}

func readManual(t *testing.T, file string) (list []manualEntry) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range strings.Split(strings.TrimSpace(string(text)), "\n\n") {
		e := manualEntry{file: filepath.Base(file)}
		var sql []string
		for _, line := range strings.Split(block, "\n") {
			switch {
			case strings.HasPrefix(line, "#") && sql == nil:
			case line == "~":
				e.lacking = true
			case sql != nil && len(line) > 1 && line[1] == ' ' && strings.ContainsRune("@=>!", rune(line[0])):
				e.response = append(e.response, line)
			default:
				sql = append(sql, line)
			}
		}
		if sql != nil {
			e.sql = strings.Join(sql, "\n")
			list = append(list, e)
		}
	}
	return list
}

// lineRecorder records a response in the line format of manualEntry, with values as
// sqlcmd prints them.
type lineRecorder struct {
	recorder
	lines []string
}

func (p *lineRecorder) Columns(cols []Column) error {
	p.cols = cols
	names := make([]string, len(cols))
	for i, c := range cols {
		names[i] = c.Name
	}
	p.add("@ %s", strings.Join(names, " | "))
	return nil
}

func (p *lineRecorder) Row(row []Value) error {
	texts := make([]string, len(row))
	for i, v := range row {
		t, err := typeOf(p.cols[i].Type)
		if err != nil {
			return err
		}
		texts[i] = sqlcmdText(v, t)
	}
	p.add("= %s", strings.Join(texts, " | "))
	return nil
}

func (p *lineRecorder) Message(m Message) {
	if m.Class > 10 {
		p.add("! %d %s", m.Number, m.Text)
	} else if m.Number != 3621 {
		p.add("> %s", m.Text)
	}
}

func (p *lineRecorder) add(format string, args ...any) {
	p.lines = append(p.lines, fmt.Sprintf(format, args...))
}

func sqlcmdText(v Value, t typ) string {
	switch x := v.(type) {
	case string:
		return x
	case bool:
		return fmt.Sprint(boolInt(x))
	case time.Time:
		fraction := ""
		if scale := int(t.scale); t.kind == kDateTime {
			fraction = ".000"
		} else if scale > 0 {
			fraction = "." + strings.Repeat("0", scale)
		}
		switch t.kind {
		case kDate:
			return x.Format("2006-01-02")
		case kTime:
			return x.Format("15:04:05" + fraction)
		case kDateTimeOffset:
			return x.Format("2006-01-02 15:04:05" + fraction + " -07:00")
		}
		return x.Format("2006-01-02 15:04:05" + fraction)
	}
	return show(v)
}

// responseLines runs a batch and returns the lines of its response.
func responseLines(t *testing.T, s *Session, sql string) []string {
	t.Helper()
	p := &lineRecorder{}
	if err := s.Run(context.Background(), sql, p); err != nil {
		t.Fatalf("%s\n%v", sql, err)
	}
	return p.lines
}

// compare returns "" if the response matches the manual's. It checks only the
// columns and messages that the manual names.
func (e manualEntry) compare(got []string) string {
	named := strings.Join(e.response, "\n")
	var seen []string
	for _, line := range got {
		switch {
		case line[0] == '@' && !strings.Contains("\n"+named, "\n@ "), line[0] == '>' && !strings.Contains("\n"+named, "\n> "):
		default:
			seen = append(seen, line)
		}
	}
	var pattern strings.Builder
	for _, line := range e.response {
		if line == "= ..." {
			pattern.WriteString(`(= .*\n)+`)
			continue
		}
		pattern.WriteString(strings.ReplaceAll(regexp.QuoteMeta(strings.TrimRight(line, " ")), "…", "(?s:.*)") + ` *\n`)
	}
	text := strings.Join(append(seen, ""), "\n")
	if regexp.MustCompile("^" + pattern.String() + "$").MatchString(text) {
		return ""
	}
	return fmt.Sprintf("%s: %s\ngot:\n%swant:\n%s", e.file, e.sql, text, named)
}

// minSupportedPercent is the minimum percentage of statements that must be supported.
const minSupportedPercent = 85

// TestManual runs statements that new users try. Each must give the documented result, or a message
// that names the missing feature and a server that has it.
func TestManual(t *testing.T) {
	files, err := filepath.Glob("testdata/manual/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no statements", err)
	}
	total, right := 0, 0
	for _, file := range files {
		s := testSession(t, testEngine(t), 51)
		for _, e := range readManual(t, file) {
			total++
			lines := responseLines(t, s, e.sql)
			wrong := e.compare(lines)
			switch {
			case !e.lacking && wrong == "":
				right++
			case !e.lacking:
				t.Error(wrong)
			case wrong == "" && len(e.response) > 0:
				t.Errorf("%s: %s\nworks; take the ~ away", e.file, e.sql)
			case len(lines) != 1 || !strings.HasPrefix(lines[0], "! 40517 ") || !strings.Contains(lines[0], "real SQL Server"):
				t.Errorf("%s: %s\nnot supported, which it must say:\n%s", e.file, e.sql, strings.Join(lines, "\n"))
			}
		}
	}
	t.Logf("%d of %d statements answered as SQL Server does: %.1f%%", right, total, 100*float64(right)/float64(total))
	if 100*right < minSupportedPercent*total {
		t.Errorf("less than %d%%", minSupportedPercent)
	}
}
