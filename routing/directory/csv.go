package directory

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"sluice.internal/sluice.git/configs"
)

// maxHeaderSearchLines is the number of lines at the start of a file that are searched for
// its header.
const maxHeaderSearchLines = 50

// null is how SSMS and sqlcmd write NULL.
const null = "NULL"

// Patterns for the lines that sqlcmd and SSMS write around a result, in any language.
var (
	dashes = regexp.MustCompile(`^-+$`)
	// trailer matches a whole line with the row count or the completion time.
	trailer = regexp.MustCompile(`^(\([^()]*\d+[^()]*(\(\pL+\)[^()]*)*\)|Completion time: .*|[^:]+[:：] ?\d{4}-\d\d-\d\dT\d\d:\S+)$`)
	// contextChange matches the message that USE prints: a sentence with a quoted
	// database name.
	contextChange = regexp.MustCompile(`^\pL.* ['"«].+['"»].*[.。]$`)
)

// IsToolMessage reports whether a line is one that sqlcmd or SSMS write around a result.
func IsToolMessage(line string) bool {
	return trailer.MatchString(line) || contextChange.MatchString(line)
}

// parseCSV reads a directory as Excel, SSMS, sqlcmd or PowerShell saves it. It does not parse the
// lines that it finds unchanged in earlier, which may be nil.
func parseCSV(r io.Reader, key configs.DirectoryKey, bucketIDs []string, earlier *Mapping) (*Mapping, error) {
	text, b := newTextReader(r), newBuilder(bucketIDs, "line")
	head, err := text.peek(maxHeaderSearchLines)
	if err != nil {
		return nil, err
	}
	l, err := detectLayout(head, key, b.isBucket)
	if err != nil {
		return nil, err
	}
	p := csvParser{layout: l, builder: b, text: text, records: newCSVReader(text, l.delimiter), altNameColumns: findAltNameColumns(l.header, l.columns, key)}
	b.m.Columns = l.describe(l.header)
	if len(p.altNameColumns) == 0 { // the check for ambiguous columns needs every row
		b.reuse(earlier, fmt.Sprintf("%q %q %v %v", l.delimiter, l.header, l.spaced, l.columns))
	}
	if err := p.readLines(); err != nil {
		return nil, err
	}
	if err := p.altNameColumns.checkAmbiguity(b.m, key); err != nil {
		return nil, err
	}
	if text.partial && p.lastLine == text.count {
		if err := p.checkLastLine(); err != nil {
			return nil, err
		}
	}
	return b.finish()
}

type csvParser struct {
	layout
	*builder
	text           *textReader
	records        *csv.Reader // reads from text, and never beyond the end of a record
	altNameColumns altNameColumns
	lastLine       int    // line number of the latest entry
	lastBucket     string // bucket of that entry, as written
	lastColumn     int    // index of the last column in that line
}

func (p *csvParser) readLines() error {
	for {
		line, err := p.text.next()
		if err != nil {
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
		switch at := (position{p.text.count, hashLine(line)}); {
		case len(line) == 0, at.line <= p.skip:
		case !p.text.partial && p.addUnchanged(at): // checkLastLine needs the cells of an unterminated line
			p.text.skipLines(p.addUnchangedLines(p.text.peekPlainLines(), at.line+1))
			p.lastLine = p.text.count
		case p.spaced != nil:
			err = p.readSpaced(at, string(line))
		default:
			err = p.readRecord(at, line)
		}
		if err != nil {
			return err
		}
	}
}

// readRecord parses the record that begins with line.
func (p *csvParser) readRecord(at position, line []byte) error {
	p.text.putBack(line)
	cells, err := p.records.Read()
	if syntax, ok := errors.AsType[*csv.ParseError](err); ok {
		return p.errorf(at.line, "%v", syntax.Err)
	} else if err != nil {
		return err
	}
	if p.text.count != at.line {
		at.text = 0 // a record of several lines cannot be recognized by its first line's hash
	}
	return p.addRow(at, cells)
}

func (p *csvParser) addRow(at position, cells []string) error {
	line := at.line
	used := trimCells(cells)
	var name, bucket string
	if p.name < len(cells) {
		name = cells[p.name]
	}
	if p.bucket < len(cells) {
		bucket = cells[p.bucket]
	}
	if !p.isBucket(bucket) && p.isFiller(used) {
		return nil
	}
	first := p.header == nil && p.lastLine == 0
	switch {
	case len(cells) <= max(p.name, p.bucket):
		return p.errorf(line, "a name and a bucket are expected, separated by %q, but the line has only %.130q", p.delimiter, strings.Join(cells, string(p.delimiter)))
	case p.header == nil && len(used) > 2:
		return p.errorf(line, "%d columns: with more than two, the file needs a header with a column named bucket", len(used))
	case p.header != nil && len(used) > len(p.header):
		return p.errorf(line, "%d columns, but the header has %d: put a value that contains %q in double quotes", len(used), len(p.header), p.delimiter)
	case name == null:
		return nil
	}
	p.lastLine = line
	p.lastBucket = bucket
	p.lastColumn = len(cells) - 1
	if bucket == null && !p.isBucket(bucket) {
		bucket = ""
	}
	for i := range p.altNameColumns {
		if r := &p.altNameColumns[i]; r.column < len(cells) {
			r.recordValue(name, cells[r.column])
		}
	}
	err := p.add(at, normalizeNFC(name), bucket)
	if err != nil && first {
		return fmt.Errorf("%w; if this line is a header, name the second column bucket", err)
	}
	return err
}

// isFiller reports whether a row is blank, a comment, a repeated header or decoration.
func (p *csvParser) isFiller(cells []string) bool {
	if len(cells) == 0 || strings.HasPrefix(cells[0], "#") {
		return true
	}
	isDecoration := dashes.MatchString(cells[0]) || len(cells) == 1 && trailer.MatchString(cells[0])
	return isDecoration || slices.Equal(cells, p.header)
}

// checkLastLine checks a file that does not end with a line break. It returns an error if the last
// value may have been cut short. For example, a final "b1" is rejected if there is also a bucket b12.
func (p *csvParser) checkLastLine() error {
	if p.spaced != nil {
		return p.errorf(p.lastLine, "the file may be truncated; end the line with a line break")
	}
	if p.lastColumn == p.name {
		return p.errorf(p.lastLine, "the file may be truncated in the middle of a name; end the line with a line break")
	}
	written := configs.FoldName(p.lastBucket)
	for _, id := range p.m.buckets {
		if p.lastColumn == p.bucket && len(id) > len(written) && strings.HasPrefix(configs.FoldName(id), written) {
			return p.errorf(p.lastLine, "the file may be truncated: it ends in bucket %q, which could be the beginning of %q; end the line with a line break", p.lastBucket, id)
		}
	}
	return nil
}
