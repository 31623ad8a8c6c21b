// Chaos runs fleets of real nodes, injects faults, and checks at the SQL servers that no bucket's
// limit is ever exceeded. See README.md.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"sluice.internal/sluice.git/scripts/internal/cli"
	"sluice.internal/sluice.git/scripts/internal/publish"
	"sluice.internal/sluice.git/scripts/rig"
)

func main() { cli.Main("chaos", run) }

// errViolations means that a guarantee was violated. The report has the details.
var errViolations = errors.New("there were violations")

func run(ctx context.Context, args []string) error {
	o, err := parseOptions(args, os.Stdout)
	if err != nil {
		return err
	}
	o.stamp = publish.NewStamp(ctx, "scripts/chaos/run.sh", args...)
	base, done, err := rig.WorkDir(o.Keep, "chaos")
	if err != nil {
		return err
	}
	defer done()
	if o.Sluice == "" {
		if o.Sluice, err = rig.Build(ctx, base, o.Race); err != nil {
			return err
		}
		args = append(args, "--sluice", o.Sluice)
	}
	if o.Sluice, err = filepath.Abs(o.Sluice); err != nil {
		return err
	}
	if o.capabilities, err = rig.AskCapabilities(o.Sluice); err != nil {
		return err
	}
	plans, err := o.plans()
	if err != nil {
		return err
	}
	prefix := os.Getenv(namespacePrefix)
	if o.Netns && prefix == "" {
		most := 0
		for _, s := range plans {
			most = max(most, s.Nodes)
		}
		return runInNamespaces(most+1, args)
	}
	if o.Netns {
		return runAll(ctx, o, plans, base, func() network { return newNamespaces(prefix) })
	}
	return runAll(ctx, o, plans, base, func() network { return loopback{rig.NewLoopback()} })
}

// plans returns the schedules that the options select.
func (o *Options) plans() ([]Schedule, error) {
	if o.ScheduleFile != "" {
		f, err := os.Open(o.ScheduleFile)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		s, err := ParseSchedule(f)
		return []Schedule{s}, errors.Join(err, o.checkSchedule(s))
	}
	var all []Schedule
	for _, name := range o.Scenarios {
		all = append(all, scenarios()[name].schedule(name, o))
	}
	if len(all) == 0 {
		p := Plan{Nodes: o.Nodes, Limit: o.Limit, Buckets: o.Buckets, Duration: o.Duration, Hold: o.Hold, Faults: o.Faults, Pooling: cmp.Or(o.Pooling, mixed), Redis: cmp.Or(o.Redis, mixed), Servers: cmp.Or(o.Servers, mixed)}
		for i := range o.Schedules {
			all = append(all, Generate(o.Seed+uint64(i), p))
		}
	}
	for _, s := range all {
		if err := errors.Join(s.Validate(), o.checkSchedule(s)); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// checkSchedule returns an error if a schedule cannot be run with these options.
func (o *Options) checkSchedule(s Schedule) error {
	if o.Witnesses > s.Nodes {
		return fmt.Errorf("--witnesses %d: there are %d nodes", o.Witnesses, s.Nodes)
	}
	for _, st := range s.Steps {
		if faults[st.Fault].network && !o.Netns {
			return fmt.Errorf("%v: needs --netns", st)
		}
	}
	return nil
}

// replayCommand returns the command line that replays a schedule.
func (o *Options) replayCommand(s Schedule, file string) string {
	words := []string{"scripts/chaos/run.sh"}
	if s.Name != "" {
		words = append(words, s.Name)
		if s.Pooling != poolSession {
			words = append(words, "--pooling="+s.Pooling)
		}
	} else {
		words = append(words, "--schedule", file)
	}
	words = append(words, o.replayFlags...)
	return strings.Join(words, " ")
}
