package directory

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

const maxLineLength = 64 << 10

var errWorkbook = errors.New("this is an Excel workbook or an archive: save it as CSV")

// textReader converts a text file to UTF-8 lines that end in "\n". It decodes line by line,
// because PowerShell's Add-Content appends Windows-1252 to a file of any encoding.
type textReader struct {
	lines         *bufio.Scanner
	line          []byte
	unread        []byte // the part of line that Read has not returned yet
	err           error
	count         int
	firstANSILine int  // the first line that was read as Windows-1252
	partial       bool // the last line has no line break
}

// Text returns the lines of a file in UTF-8, UTF-16 or Windows-1252 as UTF-8, each ending in "\n".
func Text(r io.Reader) io.Reader { return newTextReader(r) }

func newTextReader(r io.Reader) *textReader {
	in := bufio.NewReader(r)
	r = in
	t := &textReader{}
	switch head, _ := in.Peek(4); { // the first read reports any error again
	case len(head) < 2:
	case string(head) == "PK\x03\x04", string(head) == "\xd0\xcf\x11\xe0":
		t.err = errWorkbook
	case head[0] == 0xff && head[1] == 0xfe, head[0] != 0 && head[1] == 0:
		r = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewDecoder().Reader(in)
	case head[0] == 0xfe && head[1] == 0xff, head[0] == 0 && head[1] != 0:
		r = unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewDecoder().Reader(in)
	}
	t.lines = bufio.NewScanner(r)
	t.lines.Buffer(make([]byte, maxLineLength), maxLineLength)
	t.lines.Split(t.split)
	return t
}

// split ends a line at LF, CR, CRLF, or the CRCRLF that results from converting CRLF twice.
func (t *textReader) split(data []byte, atEOF bool) (advance int, line []byte, err error) {
	i := bytes.IndexAny(data, "\r\n")
	switch {
	case i < 0 && atEOF && len(data) > 0:
		t.partial = true
		return len(data), data, nil
	case i < 0, !atEOF && data[i] == '\r' && len(data) < i+3:
		return 0, nil, nil
	case bytes.HasPrefix(data[i:], []byte("\r\n")):
		return i + 2, data[:i], nil
	case bytes.HasPrefix(data[i:], []byte("\r\r\n")):
		return i + 3, data[:i], nil
	}
	return i + 1, data[:i], nil
}

func (t *textReader) Read(p []byte) (int, error) {
	if len(t.unread) == 0 && t.err == nil {
		t.err = t.nextLine()
	}
	if t.err != nil {
		return 0, t.err
	}
	n := copy(p, t.unread)
	t.unread = t.unread[n:]
	return n, nil
}

func (t *textReader) nextLine() (err error) {
	t.count++
	if !t.lines.Scan() {
		switch err = t.lines.Err(); {
		case errors.Is(err, bufio.ErrTooLong):
			return fmt.Errorf("line %d: too long: the limit is %d KiB", t.count, maxLineLength>>10)
		case err == nil:
			return io.EOF
		}
		return err
	}
	line := bytes.TrimPrefix(t.lines.Bytes(), []byte("\ufeff"))
	line = bytes.TrimSuffix(line, []byte{0x1a}) // the end-of-file mark of cmd.exe's copy
	if bytes.IndexByte(line, 0) >= 0 {
		return fmt.Errorf("line %d: contains zero bytes: the file is incomplete, or mixes UTF-16 with another encoding", t.count)
	}
	if !utf8.Valid(line) {
		if t.firstANSILine == 0 {
			t.firstANSILine = t.count
		}
		if line, err = charmap.Windows1252.NewDecoder().Bytes(line); err != nil {
			return fmt.Errorf("line %d: %w", t.count, err)
		}
	}
	t.line = append(append(t.line[:0], line...), '\n')
	t.unread = t.line
	return nil
}
