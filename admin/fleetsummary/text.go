package fleetsummary

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/internal/plural"
)

// ProblemTexts returns each problem with its bucket and nodes.
func (s Snapshot) ProblemTexts() []string {
	texts := []string{}
	for _, p := range s.Problems {
		where := plural.List(p.Nodes, 3)
		switch {
		case len(s.Nodes) == 1 && p.Bucket != "":
			where = ""
		case len(p.Nodes) > 1 && len(p.Nodes) == len(s.Nodes):
			where = "all nodes"
		}
		if p.Bucket != "" {
			where = strings.TrimSuffix(p.Bucket+" on "+where, " on ")
		}
		texts = append(texts, strings.TrimPrefix(where+": "+withRemedy(p.Text, p.Remedy), ": "))
	}
	return texts
}

// Finding returns the text of the advice with its bucket and node.
func (a Advice) Finding() string {
	return strings.TrimPrefix(a.Bucket+" on "+a.Node, " on ") + ": " + a.Text
}

// AdviceTexts returns each finding with its remedy.
func (s Snapshot) AdviceTexts() []string {
	texts := []string{}
	for _, a := range s.Advice {
		texts = append(texts, withRemedy(a.Finding(), a.Remedy))
	}
	return texts
}

func withRemedy(text, remedy string) string {
	if remedy == "" {
		return text
	}
	return strings.TrimSuffix(text, ".") + ". " + remedy
}

// Age formats a number of milliseconds with at most two units.
func Age(ms int64) string {
	switch s := ms / 1000; {
	case s == 0 && ms > 0:
		return fmt.Sprintf("%dms", ms)
	case s < 60:
		return fmt.Sprintf("%ds", s)
	case s < 3600:
		return fmt.Sprintf("%dm%02ds", s/60, s%60)
	case s < 86400:
		return fmt.Sprintf("%dh%02dm", s/3600, s/60%60)
	default:
		return fmt.Sprintf("%dd%02dh", s/86400, s/3600%24)
	}
}
