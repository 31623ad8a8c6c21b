package clientstate

import (
	"testing"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
)

// A reset does not clear open keys or the seed of RAND, so the next client could inherit them.
func TestStateThatSurvivesAResetIsCleaned(t *testing.T) {
	for text, want := range map[string]bucket.GiveBack{
		opensKey: bucket.Used, "SELECT RAND(1)": bucket.Used, "EXEC unread": bucket.Used, "SELECT 'unterminated": bucket.Used,
		"CREATE TABLE #t (a int)": bucket.Known,
	} {
		for how, leave := range map[string]func(*stateDriver){
			"reset":      func(s *stateDriver) { s.Reset(false, time.Time{}) },
			"disconnect": func(s *stateDriver) { s.Detach(true) },
		} {
			s := newShell()
			s.run(text, false)
			server := s.server
			leave(s)
			if got := server.Detach(bucket.Known); got != want {
				t.Errorf("%s, then a %s: released as %v, want %v", text, how, got, want)
			}
		}
	}
}
