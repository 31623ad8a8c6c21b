// Package terminal decides whether output goes to a terminal, how wide it is, and whether to use color.
package terminal

import (
	"io"
	"os"

	"golang.org/x/term"
)

// Color is a text style: the parameter of an ANSI SGR sequence.
type Color string

// The styles. Plain leaves text unchanged.
const (
	Plain  Color = ""
	Bold   Color = "1"
	Dim    Color = "2"
	Red    Color = "31"
	Green  Color = "32"
	Yellow Color = "33"
)

// Screen describes where output goes. The zero value is a file or pipe: no color and no size.
type Screen struct {
	Terminal      bool // a terminal that interprets escape sequences
	Color         bool
	Width, Height int // in columns and lines; 0 if unlimited
}

// Detect describes w. Color is on for a terminal, unless NO_COLOR is set (https://no-color.org) or
// TERM is "dumb".
func Detect(w io.Writer) Screen {
	f, ok := w.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return Screen{}
	}
	width, height, _ := term.GetSize(int(f.Fd())) // 0 if unknown
	return describe(width, height, enableEscapes(f), os.Getenv)
}

func describe(width, height int, escapes bool, getenv func(string) string) Screen {
	if width <= 0 || height <= 0 {
		width, height = 80, 24
	}
	escapes = escapes && getenv("TERM") != "dumb"
	return Screen{Terminal: escapes, Color: escapes && getenv("NO_COLOR") == "", Width: width, Height: height}
}

// Paint returns text in the color c if the screen has color, and otherwise unchanged.
func (s Screen) Paint(c Color, text string) string {
	if !s.Color || c == Plain || text == "" {
		return text
	}
	return "\x1b[" + string(c) + "m" + text + "\x1b[0m"
}
