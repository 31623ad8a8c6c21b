package configs

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrEncoding is wrapped by the error for text that is neither UTF-8, nor UTF-16 with a byte order mark. Such a file does
// not name its encoding, and a wrong guess would change passwords and names.
var ErrEncoding = errors.New(`save the file as UTF-8 (in Excel, choose the type "CSV UTF-8"; ` +
	`in PowerShell, add -Encoding UTF8 to Export-Csv, Out-File or Set-Content), and retype any damaged characters`)

const byteOrderMark = "\ufeff"

// decoder converts text with a byte order mark to UTF-8 without one. It leaves other bytes as they are.
func decoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// NewTextReader returns the text of a file as UTF-8 without a byte order mark. At the first character that shows
// another encoding, the reader returns an error that names the line and wraps [ErrEncoding].
func NewTextReader(r io.Reader) io.Reader {
	return transform.NewReader(r, transform.Chain(decoder(), unicode.UTF8.NewDecoder(), new(textValidator)))
}

// decodeText is [NewTextReader] for a file in memory.
func decodeText(data []byte) ([]byte, error) {
	return io.ReadAll(NewTextReader(bytes.NewReader(data)))
}

// decodeIfMarked is for a file that may be binary. It decodes the file only if it has a byte order mark.
func decodeIfMarked(data []byte) []byte {
	decoded, _, _ := transform.Bytes(decoder(), data) // the decoder replaces invalid input, and never fails
	return decoded
}

// undecodable are the characters that no text file has: NUL is half of a UTF-16 character, U+FFFD replaces invalid
// bytes, and the unassigned U+0A0D is the CRLF of a line that was appended to UTF-16 in another encoding.
var undecodable = [...]string{"\x00", "\ufffd", "\u0a0d"}

// textValidator copies UTF-8 text up to the first undecodable character.
type textValidator struct{ lf, cr int }

func (v *textValidator) Reset() { *v = textValidator{} }

func (v *textValidator) Transform(dst, src []byte, _ bool) (nDst, nSrc int, err error) {
	valid := src
	for _, c := range undecodable {
		valid, _, _ = bytes.Cut(valid, []byte(c))
	}
	n := copy(dst, valid)
	v.lf += bytes.Count(valid[:n], []byte{'\n'})
	v.cr += bytes.Count(valid[:n], []byte{'\r'})
	if n < len(valid) {
		err = transform.ErrShortDst
	} else if n < len(src) {
		err = encodingError(1 + cmp.Or(v.lf, v.cr))
	}
	return n, n, err
}

func encodingError(line int) error {
	return fmt.Errorf("line %d has an invalid character, or another encoding: %w", line, ErrEncoding)
}

// MaxDirectoryFileSize is the size limit of directory.file, in bytes.
const MaxDirectoryFileSize = 256 << 20

// CheckEncoding returns an error if directory.file must be saved as UTF-8. It ignores all other faults of the file,
// which a read of the directory reports.
func (d Directory) CheckEncoding() error {
	info, err := os.Stat(d.File)
	if err != nil || !info.Mode().IsRegular() { // opening a pipe would block
		return nil
	}
	f, err := os.Open(d.File)
	if err != nil {
		return nil
	}
	defer f.Close()
	_, err = io.Copy(io.Discard, NewTextReader(bufio.NewReaderSize(io.LimitReader(f, MaxDirectoryFileSize), 64<<10)))
	if errors.Is(err, ErrEncoding) {
		return err
	}
	return nil
}

// describeFileError returns the message for a file that is not what want describes. An error about the encoding or the
// size needs no such description.
func describeFileError(want string, err error) string {
	if errors.Is(err, ErrEncoding) || errors.Is(err, errTooLarge) {
		return err.Error()
	}
	return want + ": " + err.Error()
}
