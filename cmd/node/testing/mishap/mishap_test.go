package mishap

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
)

var (
	firstSeed = flag.Uint64("mishap.seed", 1, "first seed")
	seeds     = flag.Uint64("mishap.seeds", 1, "number of seeds")
	verbose   = flag.Bool("mishap.traces", false, "print the trace of every program that fails, instead of the first of each kind")
)

func TestMain(m *testing.M) { nodetest.Main(m) }

func TestMishapsAndHabits(t *testing.T) {
	t.Run("each query fails", failEachQuery)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		for i, m := range mishaps {
			r := rand.New(rand.NewPCG(seed, uint64(i)))
			// The backlog is gone before the next timeout. A program that ignored one at the server would
			// lose that write, as on a direct connection.
			short := between(r, 3*time.Second, 12*time.Second)
			long := short + time.Duration(1+r.IntN(3))*commandTimeout
			for name, length := range map[string]time.Duration{"short": short, "long": long} {
				t.Run(fmt.Sprintf("seed=%d/%s/%s", seed, m.name, name), nodetest.Virtual(func(t *testing.T) {
					runTrial(startSite(t, seed<<8+uint64(i), m, length.Round(time.Millisecond), 8))
				}))
			}
		}
	}
}

func runTrial(s *site) {
	var arrived, running sync.WaitGroup
	start := func(p *program, step int) {
		arrived.Add(1)
		running.Go(func() { p.meetMishap(step, arrived.Done) })
	}
	var combinations [][]*program
	for _, h := range habits {
		for _, d := range drivers {
			if h.switches() && d.on.send == nil {
				continue
			}
			for _, xactAbort := range []bool{false, true} {
				var programs []*program
				for _, step := range h.meets {
					programs = append(programs, s.addProgram(h, d, xactAbort))
					start(programs[len(programs)-1], step)
				}
				combinations = append(combinations, programs)
			}
		}
	}
	arrived.Wait()
	s.fillPool()() // no program finds a connection as it left it

	// The emulator permits one writer at a time, so only the last program can wait in the middle of its writes.
	r := rand.New(rand.NewPCG(s.seed, 0))
	editor := s.addProgram(pick(r, rollingBack, ignoring), pick(r, drivers...), r.IntN(2) == 0)
	start(editor, slices.Index(transferSteps, write)+1+r.IntN(2))
	arrived.Wait()

	s.suffer()
	running.Wait()
	s.audit()
	if s.t.Failed() {
		return
	}
	for _, programs := range combinations {
		s.requireSituations(programs)
	}
	if editor.seen[lostConnection] != s.mishap.endsSessions {
		s.t.Errorf("%s: %t, for %s", lostConnection, editor.seen[lostConnection], editor.report())
	}
}

// meetMishap runs the program. Before a step of its first transaction, it calls arrive and waits for the mishap.
func (p *program) meetMishap(step int, arrive func()) {
	meet := sync.OnceFunc(func() {
		arrive()
		<-p.site.begun
		p.idle(10*time.Millisecond, 500*time.Millisecond)
	})
	await := func(next int) {
		if next == step {
			meet()
		}
	}
	await(atStartup)
	p.startUp()
	for p.transact(p.habit.steps, await).failed && !p.disconnected && len(p.violations) == 0 && !closed(p.site.ended) {
		p.idle(100*time.Millisecond, 500*time.Millisecond)
	}
	meet() // an error before the mishap must not stop the trial
	<-p.site.ended
	p.checkAfterwards()
}

// checkAfterwards checks that the program can roll back and commit, and that it has its settings.
func (p *program) checkAfterwards() {
	if p.random.IntN(2) == 0 {
		p.transact([]kind{begin, write, rollback}, nil)
	}
	if p.history.skippedRead {
		p.idle(newWorkPause, newWorkPause+time.Second)
	}
	if p.history.skippedWork { // under XACT_ABORT, a driver may have had no transaction to end
		p.transact([]kind{begin, write, commit}, nil)
	}
	if t := p.transact([]kind{begin, write, write, commit}, nil); t.failed && !p.disconnected && !p.history.skippedState {
		p.violate("its transaction fails after the mishap")
	}
	p.checkSettings()
}

// requireSituations checks that the mishap has affected the programs of one combination.
func (s *site) requireSituations(programs []*program) {
	p := programs[0]
	required := []string{delayOf(p.habit.typical)}
	switch {
	case !s.outlastsTimeout():
	case p.habit.typical == use:
		required = append(required, timeoutOf(use), refusedWrite)
	case p.xactAbort && p.driver.managed: // the timeout has ended the transaction, so the driver sends no commit
		required = append(required, timeoutOf(p.habit.typical))
	case p.habit.switches() && (p.driver.on.kind == commitAndSet || p.driver.beginsItself):
		required = append(required, timeoutOf(p.habit.typical), continuedAfterSkip)
	default:
		required = append(required, timeoutOf(p.habit.typical))
		required = append(required, p.habit.results...)
	}
	for _, situation := range required {
		if !slices.ContainsFunc(programs, func(p *program) bool { return p.seen[situation] }) {
			s.t.Errorf("%s never occurred for %s", situation, p.report())
		}
	}
}
