package directory

import (
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func TestOnlyALastingRefusalPausesBackgroundReads(t *testing.T) {
	server, err := sandbox.Start(sandbox.Options{Logins: map[string]sandbox.Login{"sa": {Password: "hunter2"}}, Databases: []string{"catalog"}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	for right, wrong := range map[string]string{"hunter2": "hunter3", "catalog": "dropped"} {
		working, refused := catalogConfig(t, server.Addr(), "hunter2"), catalogConfig(t, server.Addr(), "hunter2")
		refused.Directory.ConnectionString = configs.Secret(strings.Replace(working.Directory.ConnectionString.Reveal(), right, wrong, 1))
		s, err := (*State)(nil).Next(t.Context(), working)
		if err != nil {
			t.Fatal(err)
		}
		_, refusal := Read(t.Context(), refused)
		attempts, began := 0, time.Now()
		for now := began; now.Sub(began) < 24*time.Hour; now = now.Add(minPauseAfterFailure) {
			if !s.Paused(now) {
				s.pause.record(refusal, now)
				attempts++
			} else if now.Sub(began) < 5*time.Minute {
				t.Fatalf("a brief refusal causes a pause: %v", refusal)
			}
		}
		if attempts > 530 {
			t.Errorf("%d failed logins in a day: %v", attempts, refusal)
		}
		if s, err = s.Next(t.Context(), working); err != nil || s.pause != (loginPause{}) {
			t.Errorf("a successful read has not ended the pause; error %v", err)
		}
	}
}
