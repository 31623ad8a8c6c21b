package changetest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/testing/testleak"
)

func TestMain(m *testing.M) { testleak.Main(m) }

// scripted returns an Attempt with the given results in turn. The last one repeats.
func scripted(script string) Attempt {
	if script == "" {
		return nil
	}
	steps := strings.Fields(script)
	return func(ctx context.Context) error {
		step := steps[0]
		if len(steps) > 1 {
			steps = steps[1:]
		}
		switch step {
		case "down":
			return &backend.DialError{Stage: backend.StageConnect, Err: errors.New("connection refused")}
		case "closed":
			return &backend.DialError{Stage: backend.StagePreLogin, Err: io.EOF}
		case "untrusted":
			return &backend.DialError{Stage: backend.StageTLS, Err: errors.New("unknown authority")}
		case "forced":
			return &backend.DialError{Stage: backend.StagePreLogin, Err: backend.ErrMustEncrypt}
		case "hung":
			<-ctx.Done()
			return &backend.DialError{Stage: backend.StageTLS, Err: context.Cause(ctx)}
		}
		return nil
	}
}

func TestOnlyAFailureOfTheNewSettingsCounts(t *testing.T) {
	for _, tc := range []struct {
		new, running string
		refused      bool
	}{
		{"ok", "untrusted", false},
		{"untrusted", "ok", true},
		{"forced", "ok", true},
		{"hung", "ok", true},
		{"closed", "ok", true},
		{"untrusted", "hung", true},
		{"untrusted", "untrusted", false},
		{"down", "ok", false},
		{"hung", "hung", false},
		{"closed", "closed", false},
		{"closed ok", "ok", false},

		{"untrusted", "", true},
		{"forced", "", true},
		{"closed", "", false},
		{"hung", "", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			if err := Run(t.Context(), []Server{{"bucket b", Unlimited, scripted(tc.new), scripted(tc.running)}}); (err != nil) != tc.refused {
				t.Errorf("%+v: %v", tc, err)
			}
		})
	}
}

func TestManyServers(t *testing.T) {
	servers := func(n int, new, running string) (all []Server) {
		for i := range n {
			all = append(all, Server{fmt.Sprint("bucket b", i), Unlimited, scripted(new), scripted(running)})
		}
		return all
	}
	synctest.Test(t, func(t *testing.T) {
		err := Run(t.Context(), servers(120, "untrusted", "ok"))
		if text := fmt.Sprint(err); !strings.HasPrefix(text, "bucket b0: ") || !strings.HasSuffix(text, "bucket b10, and 109 more") {
			t.Errorf("120 failures give %q", text)
		}
		began := time.Now()
		if err := Run(t.Context(), servers(1200, "hung", "hung")); err != nil || time.Since(began) > totalTimeout {
			t.Errorf("1,200 servers that hang give %v after %v", err, time.Since(began))
		}
	})
}
