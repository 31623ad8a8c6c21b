package publish

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
)

// WritePage writes a Markdown page, which must contain the stamp's sentence.
func (s Stamp) WritePage(path, page string) error {
	if !strings.Contains(page, s.Sentence()) {
		return fmt.Errorf("%s: the result has no stamp", path)
	}
	return os.WriteFile(path, []byte(page), 0o644)
}

// WriteJSON writes a result that embeds its Stamp, or a list of such results.
func WriteJSON(path string, result any) error {
	text, err := json.MarshalIndent(result, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(path, append(text, '\n'), 0o644)
}
