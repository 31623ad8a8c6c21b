package certfile

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
)

const beginMarker = "-----BEGIN "

var (
	errDamagedBlock = errors.New("the PEM block is damaged or incomplete; copy it again, from its BEGIN line to its END line")
	errOutsideBlock = errors.New("there is data outside a PEM block; give it a BEGIN and an END line, or convert it to PEM before you join the files")

	endMarker = regexp.MustCompile(`-----END [^-\n]*-----`)
	// strayData matches, between blocks, the beginning of DER in binary or in Base64, and the end of a block whose
	// BEGIN line is damaged. Any other text there is a comment. The byte 0x82 of DER is matched as U+FFFD.
	strayData = regexp.MustCompile(`(?m)0\x{FFFD}[\x01-\x08]|\x06\x09|^[ \t]*MII[A-Za-z0-9+/]{40}|^[^#\n]*END [A-Z0-9 ]+-`)
)

// IsPEM reports whether data has the beginning of a PEM block.
func IsPEM(data []byte) bool { return bytes.Contains(data, []byte(beginMarker)) }

// Block is a PEM block, and the line on which it begins.
type Block struct {
	pem.Block
	Line int
}

// Blocks returns all blocks of a PEM file, or an error that names the line of the first that cannot be read. A block
// whose BEGIN line is a comment is left out.
//
// [pem.Decode] silently skips a block that is indented, damaged, or joined to another without a line break. So the text
// is split at each BEGIN, and each part must decode.
func Blocks(data []byte) ([]Block, error) {
	var all []Block
	line := 1
	var between []byte // the text since the last block
	for i, part := range bytes.Split(data, []byte(beginMarker)) {
		end := 0
		if i > 0 {
			end = len(part)
			if marker := endMarker.FindIndex(part); marker != nil {
				end = marker[1]
			}
		}
		if i > 0 && !endsInComment(between) {
			block, _ := pem.Decode(unindented(part[:end]))
			if block == nil {
				return nil, atLine(line, errDamagedBlock)
			}
			all = append(all, Block{*block, line})
		}
		between = part[end:]
		if stray := strayData.FindIndex(between); stray != nil {
			return nil, atLine(line+bytes.Count(part[:end+stray[0]], []byte{'\n'}), errOutsideBlock)
		}
		line += bytes.Count(part, []byte{'\n'})
	}
	return all, nil
}

func endsInComment(text []byte) bool {
	lastLine := text[bytes.LastIndexAny(text, "\r\n")+1:]
	return bytes.HasPrefix(bytes.TrimSpace(lastLine), []byte{'#'})
}

// unindented returns a block's text, given without its BEGIN marker, in the form that [pem.Decode] accepts.
func unindented(part []byte) []byte {
	text := []byte(beginMarker)
	for line := range bytes.FieldsFuncSeq(part, func(r rune) bool { return r == '\r' || r == '\n' }) {
		text = append(append(text, bytes.TrimSpace(line)...), '\n')
	}
	return text
}

func atLine(line int, err error) error { return fmt.Errorf("line %d: %w", line, err) }
