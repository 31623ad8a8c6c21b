package fleet

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/filelock"
	"sluice.internal/sluice.git/internal/sleep"
)

// Each process of a node records its ledger sessions in a state file of its own. A node starts with the first file,
// and the new process of an upgrade takes the first one that is not in use.

// statePaths returns the paths of the node's state files.
func statePaths(cfg *configs.Config) []string {
	first := statePath(cfg)
	return []string{first, first + ".2", first + ".3"}
}

// freeStatePath returns the state file of the new process.
func (o Offer) freeStatePath(cfg *configs.Config) string {
	return slices.DeleteFunc(statePaths(cfg), func(path string) bool {
		return path == o.StateFile || slices.ContainsFunc(o.Earlier, func(s Sibling) bool { return s.StateFile == path })
	})[0]
}

// openOwnState opens and locks the state file of this process.
func openOwnState(cfg *configs.Config, p *Predecessor) (*stateFile, error) {
	if p != nil {
		return openState(cfg, p.freeStatePath(cfg))
	}
	for _, other := range statePaths(cfg)[1:] {
		f, r, err := lockState(other)
		if errors.Is(err, ErrNameTaken) {
			return nil, fmt.Errorf("%w: process %d on this machine runs as proxy.instance_id %s", err, r.PID, cfg.Proxy.InstanceID)
		} else if err == nil {
			f.Close()
		}
	}
	return openState(cfg, statePath(cfg))
}

func lockFile(f *os.File) error {
	err := filelock.Try(f)
	if errors.Is(err, filelock.ErrLocked) {
		return ErrNameTaken
	}
	return err
}

// lockState locks an existing state file. It returns the record even if another process has the lock.
func lockState(path string) (*os.File, stateRecord, error) {
	f, err := openStateFile(path, 0)
	if err != nil {
		return nil, stateRecord{}, err
	}
	err = lockFile(f)
	r, _ := readState(f) // an empty or damaged file names no sessions
	if err != nil {
		f.Close()
		return nil, r, err
	}
	return f, r, nil
}

// lockRetry is the interval between attempts to lock a file whose owner is exiting.
const lockRetry = 20 * time.Millisecond

// releaseStateFileSlots releases the slots of the process that used another state file of the node. It waits
// for that process to unlock the file, reports the file's sessions to the ledger as ended, and empties
// the file. It gives up if the Fleet is closed.
func (f *Fleet) releaseStateFileSlots(path string) {
	file, r, err := lockState(path)
	for errors.Is(err, ErrNameTaken) && sleep.For(f.ctx, lockRetry) {
		file, r, err = lockState(path)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) && f.ctx.Err() == nil {
			f.log.Warn("failed to read state file; its slots are released after limits.hold_time", "err", err)
		}
		return
	}
	defer file.Close()
	// Clearing Started keeps reportDeath from waiting for the process to exit. That process may live
	// on as the node's main process. It has unlocked the file, so its connections are closed.
	r.Started = 0
	if len(r.Sessions) > 0 && f.reportDeath(f.ctx, r) == nil {
		_, _ = file.WriteAt([]byte("{}\n"), 0) // if this fails, the sessions are reported again
	}
}
