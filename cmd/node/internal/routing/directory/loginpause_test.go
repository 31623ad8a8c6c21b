package directory

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/retry"
	"sluice.internal/sluice.git/sandbox"
)

func TestRefusedLoginPausesBackgroundReads(t *testing.T) {
	server, err := sandbox.Start(sandbox.Options{Logins: map[string]sandbox.Login{"sa": {Password: "hunter2"}}, Databases: []string{"catalog"}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	c := catalogConfig(t, server.Addr(), "hunter2")
	working := c.Directory.ConnectionString
	var s *State
	for _, step := range []struct {
		connectionString configs.Secret
		paused           bool
	}{
		{working, false},
		{configs.Secret(strings.Replace(working.Reveal(), "hunter2", "hunter3", 1)), true},
		{working, false},
	} {
		c.Directory.ConnectionString = step.connectionString
		if s, err = s.Next(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		if s.Paused(time.Now()) != step.paused || s.Paused(time.Now().Add(retry.FirstLockout)) {
			t.Errorf("after error %v, the pause is %+v", s.Err, s.pause)
		}
	}

	c.Directory.ConnectionString = configs.Secret(strings.Replace(working.Reveal(), "catalog", "dropped", 1))
	_, noDatabase := Read(t.Context(), c)
	attempts, began := 0, time.Now()
	for now := began; now.Sub(began) < 24*time.Hour; now = now.Add(minPauseAfterFailure) {
		if !s.Paused(now) {
			s.pause.record(noDatabase, now)
			attempts++
		} else if now.Sub(began) < 2*time.Minute {
			t.Fatalf("a brief refusal causes a pause: %v", noDatabase)
		}
	}
	if attempts > 530 {
		t.Errorf("%d failed logins in a day: %v", attempts, noDatabase)
	}
}
