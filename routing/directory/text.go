package directory

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"

	"sluice.internal/sluice.git/configs"
)

const (
	maxLineLength = 64 << 10
	byteOrderMark = "\ufeff"
	endOfFileMark = "\x1a" // written by cmd.exe's copy
)

var errWorkbook = errors.New("this is an Excel workbook or an archive: save it as CSV")

// textReader splits a text file into UTF-8 lines that end in "\n".
type textReader struct {
	blocks     *bufio.Scanner // yields whole lines, many at a time
	block      []byte
	at, cr, lf int  // offsets in block of the next line, the next CR and the next LF; len(block) if none
	plain      bool // block has no byte order marks or end-of-file marks

	head    [][]byte // the first lines, after peek
	line    []byte
	unread  []byte // the part of line that Read has not returned yet
	err     error
	count   int  // number of the latest line
	partial bool // the last line has no line break
}

// Text returns the lines of a file as UTF-8, each ending in "\n". See [configs.NewTextReader] for the encodings.
func Text(r io.Reader) io.Reader { return newTextReader(r) }

func newTextReader(r io.Reader) *textReader {
	in := bufio.NewReaderSize(r, maxLineLength)
	t := &textReader{blocks: bufio.NewScanner(configs.NewTextReader(in))}
	head, _ := in.Peek(4) // the first read reports any error again
	if string(head) == "PK\x03\x04" || string(head) == "\xd0\xcf\x11\xe0" {
		t.err = errWorkbook
	}
	t.blocks.Buffer(make([]byte, maxLineLength), maxLineLength)
	t.blocks.Split(splitBlock)
	return t
}

// splitBlock returns all lines of data that are known to be complete.
func splitBlock(data []byte, atEOF bool) (advance int, block []byte, err error) {
	if !atEOF {
		data = bytes.TrimSuffix(bytes.TrimSuffix(data, []byte("\r")), []byte("\r")) // an LF may follow
		data = data[:bytes.LastIndexAny(data, "\r\n")+1]
	}
	if len(data) == 0 {
		return 0, nil, nil
	}
	return len(data), data, nil
}

func (t *textReader) Read(p []byte) (int, error) {
	if len(t.unread) == 0 {
		line, err := t.next()
		if err != nil {
			return 0, err
		}
		t.putBack(line)
	}
	n := copy(p, t.unread)
	t.unread = t.unread[n:]
	return n, nil
}

// putBack makes Read return a line that next has returned.
func (t *textReader) putBack(line []byte) {
	t.line = append(append(t.line[:0], line...), '\n')
	t.unread = t.line
}

// peek returns up to n lines from the start of the text. They remain unread.
func (t *textReader) peek(n int) (lines []string, _ error) {
	for len(lines) < n {
		line, err := t.next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		t.head, lines = append(t.head, bytes.Clone(line)), append(lines, string(line))
	}
	t.count = 0
	return lines, nil
}

// next returns the next line without its line break. It is valid until the next call.
func (t *textReader) next() (line []byte, _ error) {
	if t.count < len(t.head) {
		t.count++
		return t.head[t.count-1], nil
	}
	if t.err == nil && t.at == len(t.block) {
		t.err = t.nextBlock()
	}
	if t.err != nil {
		return nil, t.err
	}
	t.count++
	line = t.cutLine()
	if !t.plain {
		line = bytes.TrimPrefix(line, []byte(byteOrderMark)) // concatenated files have one in the middle
		line = bytes.TrimSuffix(line, []byte(endOfFileMark))
	}
	return line, nil
}

// peekPlainLines returns some of the following lines, with their line breaks, if they have no marks to remove.
func (t *textReader) peekPlainLines() []byte {
	if !t.plain || t.count < len(t.head) || t.lf == len(t.block) {
		return nil
	}
	return t.block[t.at:]
}

// skipLines consumes whole lines that peekPlainLines has returned.
func (t *textReader) skipLines(count, size int) {
	t.count += count
	t.at += size
}

func (t *textReader) nextBlock() error {
	if !t.blocks.Scan() || t.blocks.Err() != nil { // after an error, the block may end in the middle of a line
		if errors.Is(t.blocks.Err(), bufio.ErrTooLong) {
			return fmt.Errorf("line %d: too long: the limit is %d KiB", t.count+1, maxLineLength>>10)
		}
		return cmp.Or(t.blocks.Err(), io.EOF)
	}
	t.block = t.blocks.Bytes()
	t.at = 0
	t.cr = -1
	t.lf = -1
	t.plain = !bytes.Contains(t.block, []byte(byteOrderMark)) && !bytes.Contains(t.block, []byte(endOfFileMark))
	return nil
}

// cutLine ends a line at LF, CR, CRLF, or the CRCRLF that results from converting CRLF twice.
func (t *textReader) cutLine() []byte {
	if t.cr < t.at {
		t.cr = t.index('\r')
	}
	if t.lf < t.at {
		t.lf = t.index('\n')
	}
	start, end := t.at, min(t.cr, t.lf)
	switch {
	case end == len(t.block):
		t.at, t.partial = end, true
	case t.lf < len(t.block) && (t.lf <= end+1 || t.lf == end+2 && t.block[end+1] == '\r'):
		t.at = t.lf + 1
	default:
		t.at = end + 1
	}
	return t.block[start:end]
}

func (t *textReader) index(c byte) int {
	if i := bytes.IndexByte(t.block[t.at:], c); i >= 0 {
		return t.at + i
	}
	return len(t.block)
}
