package leak

import (
	"strings"
	"testing"

	"sluice.internal/sluice.git/internal/testing/testserver"
	"sluice.internal/sluice.git/tds"
)

// renamingRelay returns the address of an unencrypted relay to server. It replaces each key
// of the names map by its value in requests, and the reverse in responses. A key and its
// value must have the same length, so that no length in a message changes.
func renamingRelay(t *testing.T, server string, names map[string]string) string {
	t.Helper()
	var there, back []string
	for from, to := range names {
		wideFrom, wideTo := string(tds.AppendUTF16(nil, from)), string(tds.AppendUTF16(nil, to))
		there, back = append(there, wideFrom, wideTo), append(back, wideTo, wideFrom, to, from)
	}
	requests, responses := strings.NewReplacer(there...), strings.NewReplacer(back...)
	return testserver.Relay(t, server, func() (_, _ testserver.Filter) { return requests.Replace, responses.Replace })
}
