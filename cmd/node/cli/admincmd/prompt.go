package admincmd

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"sluice.internal/sluice.git/cmd/node/cli/tableview"
	"sluice.internal/sluice.git/cmd/node/cli/terminal"
)

// Prompt reads lines from a terminal.
type Prompt struct {
	out     io.Writer
	raw     func() (restore func(), err error) // turns off the terminal's own editing
	editor  *term.Terminal
	plain   *bufio.Reader // replaces the line editor if the terminal cannot move the cursor
	history *history
}

// NewPrompt returns a prompt that keeps its history in a file, unless historyFile is "". It returns
// nil if in is not a terminal.
func NewPrompt(in io.Reader, out io.Writer, historyFile string) *Prompt {
	f, ok := in.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	p := newEditor(in, out, historyFile)
	p.raw = func() (func(), error) {
		before, err := term.MakeRaw(int(f.Fd()))
		return func() { _ = term.Restore(int(f.Fd()), before) }, err // Restore fails if the terminal has been closed
	}
	if !terminal.Detect(out).Terminal {
		p.plain = bufio.NewReader(in)
	}
	return p
}

func newEditor(in io.Reader, out io.Writer, historyFile string) *Prompt {
	p := &Prompt{out: out, history: loadHistory(historyFile)}
	p.editor = term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{&ctrlCReader{in: in}, out}, "")
	p.editor.History = p.history
	return p
}

// Password reads a line without showing it.
func (p *Prompt) Password(ctx context.Context, prompt string) (string, error) {
	restore, err := p.raw()
	if err != nil {
		return "", err
	}
	defer restore()
	return await(ctx, func() (string, error) { return p.editor.ReadPassword(prompt) })
}

func (p *Prompt) readLine(ctx context.Context, prompt string, words vocabulary) (string, error) {
	if err := p.history.err; err != nil {
		p.history.err = nil
		fmt.Fprintln(p.out, "warning: the history is not saved:", err)
	}
	if p.plain != nil {
		fmt.Fprint(p.out, prompt)
		return await(ctx, func() (string, error) { return p.plain.ReadString('\n') })
	}
	restore, err := p.raw()
	if err != nil {
		return "", err
	}
	defer restore()
	screen := terminal.Detect(p.out)
	if screen.Width > 0 {
		if err := p.editor.SetSize(screen.Width, screen.Height); err != nil {
			return "", err
		}
	}
	p.editor.SetPrompt(screen.Paint(terminal.Bold, prompt))
	p.editor.AutoCompleteCallback = func(line string, pos int, key rune) (string, int, bool) {
		if key != '\t' {
			return "", 0, false
		}
		start, candidates := words.complete(line[:pos])
		if start == line[:pos] && len(candidates) > 1 {
			fmt.Fprintln(p.editor, strings.Join(tableview.Wrap(strings.Join(candidates, " "), screen.Width), "\n"))
		}
		return start + line[pos:], len(start), true
	}
	return await(ctx, p.editor.ReadLine)
}

// ctrlCReader translates terminal input so that Ctrl-C discards the current line, as in a shell. The
// line editor would otherwise treat Ctrl-C as the end of input. Ctrl-D on an empty line still exits.
type ctrlCReader struct {
	in      io.Reader
	pending []byte
}

func (k *ctrlCReader) Read(p []byte) (int, error) {
	if len(k.pending) == 0 {
		n, err := k.in.Read(p)
		if n == 0 {
			return 0, err
		}
		const ctrlC, endAndErase = "\x03", "\x05\x15"
		k.pending = bytes.ReplaceAll(p[:n], []byte(ctrlC), []byte(endAndErase))
	}
	n := copy(p, k.pending)
	k.pending = k.pending[n:]
	return n, nil
}
