package retry

import (
	"errors"
	"slices"
	"testing"
	"time"
)

func TestBackoffIsShortInBriefFaultsAndBoundsLongOnes(t *testing.T) {
	var b Backoff
	var pause time.Duration
	attemptsIn := map[time.Duration]int{time.Hour: 0, 24 * time.Hour: 0}
	for at := time.Duration(0); at < 24*time.Hour; at += pause {
		pause = b.Next(MaxRefusalPause)
		if pause < time.Second || pause > max(time.Second, at/60) {
			t.Fatalf("after %v, the pause is %v", at, pause)
		}
		for span := range attemptsIn {
			if at < span {
				attemptsIn[span]++
			}
		}
	}
	if attemptsIn[time.Hour] > 310 || attemptsIn[24*time.Hour] > 510 || pause != MaxRefusalPause {
		t.Errorf("attempts: %v; last pause: %v", attemptsIn, pause)
	}
}

func TestGate(t *testing.T) {
	var g Pacer
	now, failure := time.Unix(1e9, 0), errors.New("refused")
	for i := range freeFailures + 1 {
		if g.Err(now) != nil {
			t.Fatalf("closed after %d failures", i)
		}
		g.Failed(failure, now, time.Minute)
	}
	if !errors.Is(g.Err(now.Add(FirstPause-1)), failure) || g.Err(now.Add(FirstPause)) != nil {
		t.Errorf("the first pause ends at %v", g.opensAt.Sub(now))
	}
	g.EndPause()
	if g.Err(now) != nil {
		t.Error("the pause has not ended")
	}
	g.Failed(failure, now, time.Minute)
	if g.Err(now) == nil {
		t.Error("the next failure has started no pause")
	}
}

func TestLockoutDoublesWithTime(t *testing.T) {
	var l Lockout
	var attempts []int
	for minute := range 200 {
		if now := start.Add(time.Duration(minute) * time.Minute); !l.Active(now) {
			attempts = append(attempts, minute)
			l.Reject(FirstLockout, now)
			l.Reject(FirstLockout, now) // a concurrent attempt
		}
	}
	if want := []int{0, 5, 15, 35, 75, 135, 195}; !slices.Equal(attempts, want) {
		t.Errorf("attempts in minutes %v, want %v", attempts, want)
	}
	now := start.Add(200 * time.Minute)
	l.Accept()
	if l.Rejected() || !l.Active(now) {
		t.Errorf("after the success of an earlier attempt: %+v", l)
	}
	l.EndPause()
	if l.Active(now) {
		t.Error("the pause has not ended")
	}
}
