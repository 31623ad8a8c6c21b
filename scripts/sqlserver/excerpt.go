package main

import (
	"bytes"
	"fmt"
	"strings"
)

// excerptHalf is the number of bytes that an excerpt keeps at each end.
const excerptHalf = 16 << 10

// excerpt keeps the beginning and the end of what is written to it.
type excerpt struct {
	head, tail []byte
	total      int
}

func (e *excerpt) Write(p []byte) (int, error) {
	n := min(len(p), excerptHalf-len(e.head))
	e.head = append(e.head, p[:n]...)
	e.tail = append(e.tail, p[n:]...)
	e.tail = e.tail[max(0, len(e.tail)-excerptHalf):]
	e.total += len(p)
	return len(p), nil
}

// String returns the excerpt. It cuts only between words, so it never leaves a partial
// password that redact would miss.
func (e *excerpt) String() string {
	if e.total == len(e.head)+len(e.tail) {
		return strings.TrimRight(string(e.head)+string(e.tail), "\n")
	}
	const space = " \t\n"
	head, tail := e.head[:max(0, bytes.LastIndexAny(e.head, space))], []byte(nil)
	if i := bytes.IndexAny(e.tail, space); i >= 0 {
		tail = e.tail[i+1:]
	}
	return fmt.Sprintf("%s\n[%d bytes omitted]\n%s", head, e.total-len(head)-len(tail), bytes.TrimRight(tail, "\n"))
}
