package command

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
)

// maxHelpLines is the height of one screen.
const maxHelpLines = 40

func TestHelpListsCommandsAndFitsTheTerminal(t *testing.T) {
	overview := output(t, "help")
	all := overview
	for _, c := range newRoot(nil).Commands() {
		if listed := strings.Contains(overview, "\n  "+c.Name()+"  "); listed == c.Hidden {
			t.Errorf("%s: listed %v, hidden %v", c.Name(), listed, c.Hidden)
		}
		help := output(t, "help", c.Name())
		if !c.DisableFlagParsing && help != output(t, c.Name(), "--help") {
			t.Errorf("help %[1]s differs from %[1]s --help", c.Name())
		}
		if lines := strings.Count(help, "\n"); lines > maxHelpLines {
			t.Errorf("the help of %s has %d lines; move flags to a section", c.Name(), lines)
		}
		if all += help; !c.DisableFlagParsing {
			all += output(t, c.Name(), "--help-all")
		}
	}
	for line := range strings.SplitSeq(all, "\n") {
		if len(line) > helpWidth {
			t.Errorf("%d columns: %s", len(line), line)
		}
	}
}

func TestHelpListsEachKeyInItsSection(t *testing.T) {
	sections := map[string]string{}
	for paragraph := range strings.SplitSeq(output(t, "serve", "--help-all"), "\n\n") {
		title, flags, _ := strings.Cut(paragraph, ":\n")
		sections[title] = flags
	}
	for _, k := range configs.Keys() {
		if k.InList() || k.Secret {
			continue
		}
		if prefix, _, ok := strings.Cut(k.Path, "."); ok && sectionTitles[prefix] == "" {
			t.Errorf("sectionTitles has no title for %s", k.Path)
		}
		section := strings.Join(strings.Fields(sections[keySection(k.Path)]), " ")
		if !strings.Contains(section, "--"+k.Path+" ") || !strings.Contains(section, k.Usage) {
			t.Errorf("%s or its description is not under %q", k.Path, keySection(k.Path))
		}
	}
	expectText(t, "the section of tls.mode", sections["Client encryption (tls.*)"], "--tls.mode text\n")
}
