package spidblocks

import (
	"context"
	"encoding/json"
	"maps"
	"time"

	"sluice.internal/sluice.git/actors/session/spidalias"
	"sluice.internal/sluice.git/internal/register"
	"sluice.internal/sluice.git/limits"
)

// Store has the registers in Redis with the holdings of all processes. A process of 0.20.0 knows only V1, and drops the
// newer fields from every entry when it writes its own.
type Store struct{ V1, V2 register.Value }

// OpenStore returns the Store of a fleet.
func OpenStore(open func(name string) register.Value) *Store {
	return &Store{V1: open("spids"), V2: open("spids2")}
}

// entries is the content of a register.
type entries map[limits.Process]spidalias.Holdings

// maxSwaps limits the attempts to write a register while other processes change it.
const maxSwaps = 8

// store writes the holdings of this process to Redis, and returns those of all processes. It returns nil after a
// failure, which the fleet's own use of Redis reports.
func (l *Leaser) store(ctx context.Context, own spidalias.Holdings) entries {
	if l.Store == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	complete := l.write(ctx, l.Store.V2, own)
	if complete == nil {
		return nil
	}
	all := l.write(ctx, l.Store.V1, own)
	if all != nil {
		maps.Copy(all, complete)
	}
	return all
}

// write is store for one register.
func (l *Leaser) write(ctx context.Context, r register.Value, own spidalias.Holdings) entries {
	for range maxSwaps {
		old, err := r.Load(ctx)
		if err != nil {
			return nil
		}
		var all entries
		if json.Unmarshal(old, &all) != nil || all == nil { // every process writes its entry again
			all = entries{}
		}
		before := len(all)
		l.others.removeDeparted(all, time.Now())
		if all[l.Self].Sequence < own.Sequence {
			all[l.Self] = own
		} else if len(all) == before {
			return all
		}
		next, _ := json.Marshal(all) // encoding plain values cannot fail
		if swapped, err := r.Swap(ctx, old, next); err != nil {
			return nil
		} else if swapped {
			return all
		}
	}
	return nil
}
