// Package historysync passes the history of use between the processes of one node, so that it survives an upgrade.
package historysync

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/cluster/lifecycle"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/limits"
	"sluice.internal/sluice.git/observation/history"
)

// The topics of the calls to a previous process.
const (
	InheritanceTopic = "history-legacy/1" // takes a bucket's id, and returns a history.Inheritance
	OwnTopic         = "history-own/1"    // returns a history.Series for each bucket's id
)

const (
	// inheritTimeout limits how long the history may delay an upgrade.
	inheritTimeout = 8 * time.Second
	// absorbInterval is how often the serving process asks the previous ones for their use.
	absorbInterval = history.Step / 2
)

var errOtherNode = errors.New("only a process of the same node may ask for that")

// Sync is one process's side of the calls.
type Sync struct {
	Fleet *fleet.Fleet
	Days  func() map[string]*history.Day // by bucket id
}

// ServeInheritance handles InheritanceTopic.
func (s Sync) ServeInheritance(_ context.Context, from string, bucketID []byte) ([]byte, error) {
	if from != s.Fleet.Self().Name() {
		return nil, errOtherNode
	}
	var inheritance history.Inheritance
	if day := s.Days()[string(bucketID)]; day != nil {
		inheritance = day.Bequeath(string(s.Fleet.Self()))
	}
	return json.Marshal(inheritance)
}

// ServeOwn handles OwnTopic.
func (s Sync) ServeOwn(_ context.Context, from string, _ []byte) ([]byte, error) {
	if from != s.Fleet.Self().Name() {
		return nil, errOtherNode
	}
	own := map[string]history.Series{}
	for id, day := range s.Days() {
		own[id] = day.Own()
	}
	return json.Marshal(own)
}

// Inherit copies the history of the process that this one replaces. A failure does not stop the upgrade.
func (s Sync) Inherit(ctx context.Context, log *slog.Logger) {
	previous := s.Fleet.Previous()
	if len(previous) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, inheritTimeout)
	defer cancel()
	for id, day := range s.Days() {
		var inheritance history.Inheritance
		if err := s.call(ctx, previous[len(previous)-1], InheritanceTopic, []byte(id), &inheritance); err != nil {
			log.Warn("the history of use was not taken over, so sluice report --limit needs a new measurement", "bucket", id, "err", err)
			return
		}
		day.Inherit(inheritance)
	}
}

// Absorb adds the use of the previous processes to the history, until they have ended or this process is retired.
func (s Sync) Absorb(ctx context.Context, life *lifecycle.Process) {
	tick := time.NewTicker(absorbInterval)
	defer tick.Stop()
	for len(s.Fleet.Previous()) > 0 && !life.Phase().Retired() {
		s.absorbOnce(ctx)
		if !sleep.Until(ctx, tick.C) {
			return
		}
	}
}

func (s Sync) absorbOnce(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, absorbInterval)
	defer cancel()
	for _, p := range s.Fleet.Previous() {
		var own map[string]history.Series
		if s.call(ctx, p, OwnTopic, nil, &own) != nil {
			continue // the next round asks again
		}
		for id, day := range s.Days() {
			day.Absorb(string(p), own[id])
		}
	}
}

func (s Sync) call(ctx context.Context, to limits.Process, topic string, payload []byte, into any) error {
	reply, err := s.Fleet.CallPrevious(ctx, to, topic, payload)
	return fleet.Result{Reply: reply, Err: err}.Decode(into)
}
