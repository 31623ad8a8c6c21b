package readonly

import (
	"os"
	"strings"
	"testing"
)

// Operators search the manual for the text that the console shows.
func TestManualExplainsEveryObstacle(t *testing.T) {
	const path = "docs/reference/idle-transactions.md"
	page, err := os.ReadFile("../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	for o := None + 1; o < obstacleCount; o++ {
		if !strings.Contains(string(page), "`"+o.String()+"`") {
			t.Errorf("%s lacks %q", path, o)
		}
	}
}
