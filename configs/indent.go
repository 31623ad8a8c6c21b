package configs

import "strings"

// column is the indentation of an open list or group of keys.
type column struct {
	at   int
	list bool
}

// firstMisindentedLine returns the first line whose indentation matches no open list or group, or 0. The
// parser reports only where that list or group began. The search gives up at multi-line strings or
// brackets, and at nested lists that begin on one line.
func firstMisindentedLine(lines []string) int {
	var open []column
	opens := true // the previous line allows deeper indentation
	for i, line := range lines {
		line, _, _ = strings.Cut(line, " #")
		text := strings.TrimSpace(line)
		if text == "" || text[0] == '#' {
			continue
		}
		if strings.HasPrefix(text, "- - ") || strings.ContainsAny(text[len(text)-1:], "|>") || strings.Count(text, `"`)%2 != 0 || strings.Count(text, "[")+strings.Count(text, "{") != strings.Count(text, "]")+strings.Count(text, "}") {
			return 0
		}
		at, entry := len(line)-len(strings.TrimLeft(line, " ")), text == "-" || strings.HasPrefix(text, "- ")
		closed := false
		for len(open) > 0 && open[len(open)-1].at > at {
			open, closed = open[:len(open)-1], true
		}
		if n := len(open); !entry && n > 1 && open[n-1].list && open[n-2].at == at {
			open = open[:n-1] // a list may have the same indentation as its key
		}
		switch n := len(open); {
		case n > 0 && open[n-1].at == at && open[n-1].list == entry:
		case closed || !opens || n > 0 && open[n-1].at == at && !entry:
			return i + 1
		default:
			open = append(open, column{at, entry})
		}
		if entry {
			key := strings.TrimLeft(text[1:], " ")
			if strings.HasSuffix(key, ":") || strings.Contains(key, ": ") && key[0] != '{' {
				open = append(open, column{at: at + len(text) - len(key)})
			}
		}
		opens = strings.HasSuffix(text, ":") || text == "-"
	}
	return 0
}
