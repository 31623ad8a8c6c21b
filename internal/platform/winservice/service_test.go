package winservice

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestStop(t *testing.T) {
	for name, tt := range map[string]struct {
		console bool
		takes   time.Duration
		fails   bool
	}{"requested": {takes: 5 * time.Second}, "DRAIN": {console: true, takes: 5 * time.Second}, "hung": {takes: time.Hour, fails: true}} {
		synctest.Test(t, func(t *testing.T) {
			requests, drain, ended := make(chan request, 2), make(chan struct{}), make(chan struct{})
			var stops []progress
			stopped, err := supervise(func(ctx context.Context, serving func(Node)) error {
				defer close(ended)
				serving(Node{Stopping: drain, DrainTime: func() time.Duration { return time.Minute }, Reload: func() {
					if tt.console {
						close(drain)
					} else {
						requests <- stopRequest
					}
				}})
				requests <- reloadRequest
				<-ctx.Done()
				<-time.After(tt.takes)
				return nil
			}, requests, func(p progress) {
				if p.phase == stopping {
					stops = append(stops, p)
				}
			})
			<-ended
			if !stopped || (err != nil) != tt.fails || len(stops) < 4 || stops[0].waitHint != time.Minute+closeTime || stops[3].checkpoint != 4 {
				t.Errorf("%s: stopped %v, error %v, progress %v", name, stopped, err, stops)
			}
		})
	}
}

func TestFailedStartIsExplained(t *testing.T) {
	stopped, err := supervise(func(context.Context, func(Node)) error { return fs.ErrPermission }, nil, func(progress) {})
	if stopped || !errors.Is(err, fs.ErrPermission) {
		t.Fatalf("stopped %v, error %v", stopped, err)
	}
	s := Service{Name: "S", Dir: t.TempDir()}
	if err := os.Mkdir(s.LogDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	s.recordFailure(errors.New("earlier"))
	failure := s.WatchFailure()
	crash, openErr := s.openCrashFile()
	if openErr != nil {
		t.Fatal(openErr)
	}
	defer crash.Close()
	if got := failure(); got != "" {
		t.Errorf("an earlier failure was reported: %s", got)
	}
	if _, err := crash.WriteString("panic"); err != nil || !strings.Contains(failure(), "crash.log") {
		t.Errorf("after a crash: %q, %v", failure(), err)
	}
	s.recordFailure(err)
	if !strings.Contains(failure(), `NT SERVICE\S`) {
		t.Errorf("got %q", failure())
	}
}

func TestOnlySluiceServicesAreRecognized(t *testing.T) {
	want := Service{Name: "S", Dir: `C:\a b`}
	if program, got, err := parseCommandLine(append([]string{"sluice.exe"}, want.arguments()...)); err != nil || got != want || program != "sluice.exe" {
		t.Errorf("got %s, %v, %v", program, got, err)
	}
	if _, _, err := parseCommandLine([]string{"sqlservr.exe", "-sMSSQLSERVER"}); err == nil {
		t.Error("another program's service was accepted")
	}
}

func TestSuccessfulStartRemovesTheSavedError(t *testing.T) {
	s := Service{Name: "S", Dir: t.TempDir()}
	if err := os.Mkdir(s.LogDir(), 0o700); err != nil {
		t.Fatal(err)
	}
	failure := s.WatchFailure()
	s.recordFailure(errors.New("earlier"))
	if failure() != "earlier" {
		t.Fatalf("the saved error is %q", failure())
	}
	s.forgetFailure()
	if failure() != "" {
		t.Errorf("the error %q remains", failure())
	}
}
