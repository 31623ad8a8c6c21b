package pause

import (
	"context"
	"log/slog"
	"slices"
	"sync"
)

// droppedPauseLog logs the pauses that a restart has lost. The node's saved record (localCopy) omits pauses of
// applications and addresses, so this type lists them in a separate file. That file is never merged into the record,
// because it could bring back a pause that has ended.
type droppedPauseLog struct {
	store Store // nil on a standalone node, which keeps all pauses

	mu      sync.Mutex
	checked bool  // the list from before the restart has been compared with the record
	saved   state // the content of the store
	failing bool  // the last write failed
}

// update saves the active pauses of applications and addresses. Its first call logs the pauses from before the
// restart that the fleet does not have. The record that latest returns must be up to date.
func (d *droppedPauseLog) update(ctx context.Context, log *slog.Logger, latest func() record) {
	if d.store == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	all := latest().pauses
	if !d.checked {
		d.checked = true
		if err := d.logDropped(ctx, log, all); err != nil {
			log.Warn("failed to read the list of pauses from before the restart", "err", err)
		}
	}
	active := slices.DeleteFunc(slices.Clone(all), func(e entry) bool { return e.Resumed || isTenant(e.Pause) })
	if active.equal(d.saved) {
		return
	}
	_, err := d.store.Swap(ctx, nil, record{pauses: active}.encode())
	if err == nil {
		d.saved = active
	} else if !d.failing {
		log.Warn("failed to save the list of pauses in limits.state_dir", "err", err)
	}
	d.failing = err != nil
}

func (d *droppedPauseLog) logDropped(ctx context.Context, log *slog.Logger, all state) error {
	b, err := d.store.Load(ctx)
	if err != nil {
		return err
	}
	before, err := decodeRecord(b)
	d.saved = before.pauses
	for _, e := range before.pauses {
		if now, known := all.find(e.Pause); !known || now.Resumed && now.Serial < e.Serial {
			log.Warn("pause dropped in a restart; run PAUSE again if it is still needed", "kind", e.Kind, "name", e.Name, "by", e.By, "since", e.At)
		}
	}
	return err
}
