package fleet

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"sluice.internal/sluice.git/configs"
)

// A node has two state files of the same format, because both processes of an upgrade have sessions
// with the ledger. A node starts with the first file, and each upgrade switches to the other one.

// secondStateSuffix distinguishes the second file.
const secondStateSuffix = ".2"

// openOwnState opens and locks the state file of this process.
func openOwnState(cfg *configs.Config, p *Predecessor) (*stateFile, error) {
	own, other := statePath(cfg), statePath(cfg)+secondStateSuffix
	if p == nil {
		f, r, err := lockState(other)
		if errors.Is(err, ErrNameTaken) {
			return nil, fmt.Errorf("%w: process %d on this machine runs as proxy.instance_id %s", err, r.PID, cfg.Proxy.InstanceID)
		} else if err == nil {
			f.Close()
		}
	} else if p.StateFile == own {
		own, other = other, own
	}
	s, err := openStateAt(cfg, own)
	if err == nil {
		s.other = other
	}
	return s, err
}

// lockState locks an existing state file. It returns the record even if another process has the lock.
func lockState(path string) (*os.File, stateRecord, error) {
	f, err := os.OpenFile(path, os.O_RDWR|noFollow, 0)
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

// reportOtherState releases the slots of the process that used the node's other state file. It waits
// for that process to unlock the file, reports the file's sessions to the ledger as ended, and empties
// the file. It gives up if the Fleet is closed.
func (f *Fleet) reportOtherState() {
	file, r, err := lockState(f.state.other)
	for errors.Is(err, ErrNameTaken) && f.sleep(lockRetry) {
		file, r, err = lockState(f.state.other)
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
	if len(r.Sessions) > 0 && reportDeath(f.ctx, f.ledger, r, f.params.Loan, f.log) == nil {
		_, _ = file.WriteAt([]byte("{}\n"), 0) // if this fails, the sessions are reported again
	}
}

// sleep waits for d, and returns false if the fleet is closed first.
func (f *Fleet) sleep(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-f.ctx.Done():
		return false
	}
}
