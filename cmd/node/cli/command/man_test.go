package command

import (
	"flag"
	"os"
	"strings"
	"testing"
	"text/template"

	"github.com/spf13/cobra"
)

var updateMan = flag.Bool("update-man", false, "write sluice.1 from the command tree")

func TestManPageIsCurrent(t *testing.T) {
	tmpl, err := template.New("sluice.1.tmpl").Funcs(template.FuncMap{
		"roff": roff, "paragraphs": roffParagraphs, "upper": strings.ToUpper, "useLine": useLine, "ownFlags": ownFlags,
	}).ParseFiles("testdata/sluice.1.tmpl")
	if err != nil {
		t.Fatal(err)
	}
	var page strings.Builder
	if err := tmpl.Execute(&page, newRoot(nil)); err != nil {
		t.Fatal(err)
	}
	if *updateMan {
		if err := os.WriteFile("sluice.1", []byte(page.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if page.String() != manPage {
		t.Error("sluice.1 differs from the command tree: run make generate")
	}
}

// roff escapes text, including the characters that groff would typeset
// differently from what a user must type.
func roff(text string) string {
	return strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, `"`, `\(dq`, "~", `\(ti`, "\n.", "\n\\&.").Replace(text)
}

// roffParagraphs converts a help text. Indented paragraphs keep their line breaks.
func roffParagraphs(text string) string {
	paragraphs := strings.Split(roff(text), "\n\n")
	for i, p := range paragraphs {
		if strings.HasPrefix(p, " ") {
			paragraphs[i] = ".nf\n" + p + "\n.fi"
		}
	}
	return strings.Join(paragraphs, "\n.PP\n")
}

type manFlag struct{ Synopsis, Description string }

// ownFlags returns the flags of c that are not configuration keys.
func ownFlags(c *cobra.Command) (flags []manFlag) {
	for _, s := range flagSections(c) {
		for _, f := range s.flags {
			if s.title == mainSection || s.title == connectionSection {
				synopsis, description := describeFlag(f)
				flags = append(flags, manFlag{synopsis, description})
			}
		}
	}
	return flags
}
