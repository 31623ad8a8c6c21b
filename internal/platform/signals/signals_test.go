package signals

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
	"time"
)

const childVariable = "SLUICE_TEST_SIGNALS"

func TestMain(m *testing.M) {
	switch does := os.Getenv(childVariable); does {
	case "":
		os.Exit(m.Run())
	case "ignores":
		panic(execDuringSignals())
	case "restores":
		fmt.Print("told: ", noticedAfterRestore())
	default:
		told, err := awaitOne(does == "before")
		if err != nil {
			panic(err)
		}
		fmt.Print("told: ", told)
	}
}

func child(does string) *exec.Cmd {
	c := exec.Command(os.Args[0])
	c.Env = append(os.Environ(), childVariable+"="+does, "GORACE=atexit_sleep_ms=0")
	return c
}

// execDuringSignals executes another binary while signals arrive continuously.
func execDuringSignals() error {
	for _, s := range []syscall.Signal{syscall.SIGHUP, syscall.SIGUSR2} {
		came := make(chan os.Signal, 1)
		signal.Notify(came, s)
		go func() {
			for {
				_ = syscall.Kill(os.Getpid(), s)
			}
		}()
		<-came
	}
	if err := Ignore(syscall.SIGHUP, syscall.SIGUSR2); err != nil {
		return err
	}
	return syscall.Exec("/bin/sh", []string{"sh", "-c", "kill -HUP $$; kill -USR2 $$; echo alive"}, nil)
}

func TestNoSignalEndsTheProcess(t *testing.T) {
	for range 20 {
		if out, err := child("ignores").CombinedOutput(); err != nil || string(out) != "alive\n" {
			t.Fatalf("%v: %s", err, out)
		}
	}
}

// awaitOne receives SIGTERM before or after it checks for the signal.
func awaitOne(before bool) (told bool, err error) {
	came := Await(syscall.SIGTERM)
	end := func() error { return syscall.Kill(os.Getpid(), syscall.SIGTERM) }
	if before {
		err = end()
	}
	told, failed := came()
	if !before {
		err = end()
	}
	return told, errors.Join(err, failed)
}

// noticedAfterRestore receives SIGTERM after the default action is restored, but before Await checks
// for signals.
func noticedAfterRestore() bool {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGTERM)
	if errors.Join(restore(syscall.SIGTERM), syscall.Kill(os.Getpid(), syscall.SIGTERM)) != nil {
		return false
	}
	select {
	case <-c:
		return true
	case <-time.After(5 * time.Second):
		return false
	}
}

// SIGTERM is either noticed, or terminates the process before the new binary starts.
func TestNoSignalIsLost(t *testing.T) {
	for range 20 {
		for _, when := range []string{"before", "after"} {
			out, err := child(when).CombinedOutput()
			var by *exec.ExitError
			ended := errors.As(err, &by) && by.Sys().(syscall.WaitStatus).Signal() == syscall.SIGTERM
			if told := err == nil && string(out) == "told: true"; !ended && !told {
				t.Fatalf("%s: %v: %s", when, err, out)
			}
		}
	}
}
