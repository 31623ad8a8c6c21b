package admincmd

import (
	"slices"
	"strings"

	"sluice.internal/sluice.git/admin/status"
)

// vocabulary holds the words for tab completion.
type vocabulary struct {
	// usages are the words of the commands in SHOW HELP: keywords in capitals, placeholders in lower
	// case, and optional parts in brackets.
	usages        [][]string
	shellCommands [][]string // the shell's commands
	buckets       []string
}

// complete extends the last word of text to the candidates' common prefix, and also returns the candidates.
func (v vocabulary) complete(text string) (completed string, candidates []string) {
	start := strings.LastIndexAny(text, " ;=") + 1
	statement := text[strings.LastIndexByte(text, ';')+1 : start]
	for _, word := range v.nextWords(strings.Fields(strings.ReplaceAll(statement, "=", " = "))) {
		if len(word) >= len(text)-start && strings.EqualFold(word[:len(text)-start], text[start:]) {
			candidates = append(candidates, word)
		}
	}
	slices.Sort(candidates)
	switch candidates = slices.Compact(candidates); len(candidates) {
	case 0:
		return text, nil
	case 1:
		return text[:start] + candidates[0] + " ", candidates
	}
	common := []rune(candidates[0])
	for !strings.HasPrefix(candidates[len(candidates)-1], string(common)) {
		common = common[:len(common)-1]
	}
	if len(string(common)) <= len(text)-start {
		return text, candidates
	}
	return text[:start] + string(common), candidates
}

// nextWords returns the words that may follow words.
func (v vocabulary) nextWords(words []string) (next []string) {
	for _, own := range v.shellCommands {
		if len(words) < len(own) && slices.EqualFunc(words, own[:len(words)], strings.EqualFold) {
			next = append(next, own[len(words)])
		}
	}
	if len(words) == 0 {
		next = append(next, "FLEET")
	} else if strings.EqualFold(words[0], "FLEET") {
		words = words[1:]
	}
	if at := slices.IndexFunc(words, func(w string) bool { return strings.EqualFold(w, "WHERE") }); at >= 0 {
		return v.nextInFilter(words[at:])
	}
	for _, usage := range v.usages {
		next = append(next, v.nextInUsage(usage, words)...)
	}
	if len(words) > 1 && strings.EqualFold(words[0], "SHOW") {
		next = append(next, "WHERE", "LIMIT")
	}
	return next
}

func (v vocabulary) nextInFilter(words []string) []string {
	switch last := strings.ToUpper(words[len(words)-1]); {
	case last == "WHERE" || last == "AND":
		return status.FilterKeys
	case last == "=" && strings.EqualFold(words[len(words)-2], "bucket"):
		return v.buckets
	case last == "=":
		return nil
	case slices.Contains(status.FilterKeys, strings.ToLower(last)):
		return []string{"="}
	}
	return []string{"AND", "LIMIT"}
}

// nextInUsage returns the words that may follow words in one command.
func (v vocabulary) nextInUsage(usage, words []string) (next []string) {
	if len(usage) == 0 {
		return nil
	}
	if strings.HasPrefix(usage[0], "[") {
		end := slices.IndexFunc(usage, func(w string) bool { return strings.HasSuffix(w, "]") })
		next = v.nextInUsage(usage[max(end, 0)+1:], words)
	}
	var choices []string // nil means that any word is accepted
	switch word := strings.Trim(usage[0], "[]"); {
	case word == "bucket":
		choices = v.buckets
	case word != strings.ToLower(word):
		choices = []string{word}
	}
	if len(words) == 0 {
		return append(next, choices...)
	}
	if choices == nil || slices.ContainsFunc(choices, func(c string) bool { return strings.EqualFold(c, words[0]) }) {
		next = append(next, v.nextInUsage(usage[1:], words[1:])...)
	}
	return next
}
