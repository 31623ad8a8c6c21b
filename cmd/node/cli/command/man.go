package command

import (
	_ "embed"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

//go:generate go test -run ^TestManPageIsCurrent$ . -update-man

// manPage is generated from the command tree and testdata/sluice.1.tmpl.
//
//go:embed sluice.1
var manPage string

// manCommand prints the manual page that scripts/dist puts into the packages.
func manCommand() *cobra.Command {
	return printCommand("man", "Print the manual page in roff format", func(w io.Writer) error {
		// Escape the version's dashes, because roff typesets a plain - as a hyphen.
		_, err := io.WriteString(w, strings.Replace(manPage, "@VERSION@", strings.ReplaceAll(programVersion(), "-", `\-`), 1))
		return err
	})
}
