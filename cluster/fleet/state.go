package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/filelock"
	"sluice.internal/sluice.git/internal/platform/statedir"
	"sluice.internal/sluice.git/limits"
)

// stateFile is the file in which a process records its ledger sessions. After a crash, the guard reads
// the file and reports those sessions as ended. So does the next process with the same node name on
// this machine.
//
// The owner keeps the file locked, so getting the lock proves that an owner from this boot has ended.
// Writes are not synced to disk, because the file need not survive a restart of the machine.
type stateFile struct {
	path      string
	file      *os.File
	heartbeat time.Duration // this process's heartbeat interval

	mu          sync.Mutex
	record      stateRecord
	predecessor stateRecord
}

// stateRecord is the content of a state file.
type stateRecord struct {
	PID       int              `json:"pid"`
	Started   uint64           `json:"started"` // process start time, in clock ticks since boot
	Boot      string           `json:"boot"`    // the machine's boot ID
	Sessions  []limits.Session `json:"sessions"`
	LentUntil time.Duration    `json:"lent_until_ns"` // when the last loan of slots expires, on this boot's monotonic clock
	// Ports are the servers' ports. KeepAlive is how long the servers take to drop a dead connection.
	// A file of an earlier release may have neither.
	Ports     []int         `json:"server_ports,omitempty"`
	KeepAlive time.Duration `json:"server_keep_alive_ns,omitempty"`
	Watch     watchRecord   `json:"watch,omitzero"`
}

// watchRecord is the part of a state file that protects running nodes from copies of their disks. A file
// from before 0.16.0 lacks it.
type watchRecord struct {
	Version int `json:"version"`
	// Period is how long a reader on another boot must watch the file's sessions: two heartbeats of the
	// slowest process that has a session in the file.
	Period time.Duration `json:"period_ns"`
	// Sessions are those of the file's sessions that its writer found in a file from another boot. The
	// writer's exit proves nothing about them, so every reader must watch them.
	Sessions []limits.Session `json:"sessions,omitempty"`
}

const watchVersion = 1

// inThisBoot returns r as it applies to this boot of the machine. If r is from another boot, all its sessions
// must be watched. Their slots are released only when any loans have expired, and the servers' keep-alive has
// dropped the connections from before the boot.
func (r stateRecord) inThisBoot(now time.Duration, p limits.Params) stateRecord {
	if r.Watch.Version != watchVersion {
		// The writer's heartbeat interval is unknown, but cannot exceed a third of the slot timeout.
		r.Watch.Period = max(r.Watch.Period, 2*p.Heartbeat, p.Hold/3+deathReportTimeout)
	}
	if r.Boot == bootID() {
		return r
	}
	return stateRecord{
		Boot: bootID(), Sessions: r.Sessions, LentUntil: max(now+p.Loan, r.KeepAlive),
		Watch: watchRecord{watchVersion, r.Watch.Period, r.Sessions},
	}
}

// ErrNameTaken means that another process on this machine uses the same node name.
var ErrNameTaken = errors.New("the node name is already in use")

// statePath returns the path of the node's state file. Without limits.state_dir, it is in the temporary directory, where
// release 0.20.0 locks it too. The file need not outlast the machine's boot.
func statePath(cfg *configs.Config) string {
	dir := cfg.Limits.StateDir
	if dir == "" {
		dir = os.TempDir()
	}
	return filepath.Join(dir, "sluice-"+url.PathEscape(cfg.Gossip.ClusterName)+"-"+url.PathEscape(cfg.Proxy.InstanceID)+".state")
}

// openState opens and locks a state file. If another process has the lock, the error wraps ErrNameTaken.
func openState(cfg *configs.Config, path string) (*stateFile, error) {
	f, err := openStateFile(path, os.O_CREATE)
	if err != nil {
		return nil, fmt.Errorf("limits.state_dir: %w", err)
	}
	old, _ := readState(f) // identifies the process that may have the lock
	if err := lockFile(f); err != nil {
		f.Close()
		if errors.Is(err, ErrNameTaken) {
			return nil, fmt.Errorf("%w: process %d on this machine is running with proxy.instance_id %s", ErrNameTaken, old.PID, cfg.Proxy.InstanceID)
		}
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	// Read the file again, since the last owner may have written until it lost the lock. An empty or
	// damaged file names no sessions.
	if old, err = readState(f); err != nil {
		old = stateRecord{}
	}
	p := limits.Params{Hold: cfg.Limits.HoldTime, Heartbeat: cfg.Redis.HeartbeatInterval, Loan: cfg.Limits.LoanTime}
	if len(old.Sessions) > 0 {
		old = old.inThisBoot(monotonic(), p)
	} else {
		old.Watch = watchRecord{}
	}
	s := &stateFile{path: path, file: f, heartbeat: p.Heartbeat, predecessor: old}
	s.record = stateRecord{PID: os.Getpid(), Started: startedAt(os.Getpid()), Boot: bootID(), Sessions: old.Sessions, LentUntil: old.LentUntil}
	s.record.Ports, s.record.KeepAlive = serverPorts(cfg), cfg.Pool.ServerKeepAlive
	if err := s.write(); err != nil {
		f.Close()
		return nil, err
	}
	return s, nil
}

// openStateFile opens a state file. It refuses one that another account has put into the temporary directory, because
// the sessions in that file would be reported as ended, which frees their slots.
func openStateFile(path string, flags int) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|filelock.NoFollow|flags, 0o600)
	if err == nil && filepath.Dir(path) == filepath.Clean(os.TempDir()) && !statedir.Trusted(path) {
		f.Close()
		return nil, fmt.Errorf("%s belongs to another account; remove it, or set limits.state_dir", path)
	}
	return f, err
}

// readState reads the first record of a file. The tail of a longer, overwritten record may follow
// it.
func readState(f io.ReaderAt) (stateRecord, error) {
	var r stateRecord
	err := json.NewDecoder(io.NewSectionReader(f, 0, 1<<20)).Decode(&r)
	return r, err
}

func (s *stateFile) write() error {
	inherited := s.predecessor.Watch
	s.record.Watch = watchRecord{watchVersion, max(2*s.heartbeat, inherited.Period), inherited.Sessions}
	b, err := json.Marshal(s.record)
	if err != nil {
		return err
	}
	if _, err := s.file.WriteAt(append(b, '\n'), 0); err != nil {
		return fmt.Errorf("limits.state_dir: %w", err)
	}
	return nil
}

// remember writes this process's ledger sessions to the file, with the time at which its last loan of
// slots expires. It also keeps the previous process's sessions in the file, until their end has been
// reported to the ledger.
func (s *stateFile) remember(sessions []limits.Session, lentUntil time.Duration) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.record.Sessions = append(append([]limits.Session{}, sessions...), s.predecessor.Sessions...)
	s.record.LentUntil = max(lentUntil, s.predecessor.LentUntil)
	return s.write()
}

// reload records the node's current servers. The ports of former servers stay, because connections
// to them may still be open.
func (s *stateFile) reload(cfg *configs.Config) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.record.Ports = slices.Compact(slices.Sorted(slices.Values(append(s.record.Ports, serverPorts(cfg)...))))
	s.record.KeepAlive = cfg.Pool.ServerKeepAlive
	_ = s.write() // the next write of the sessions retries, and reports the error
}

// notePort records a server port before the node connects to it. The configuration does not list
// the ports of named instances, mirroring partners and redirects.
func (s *stateFile) notePort(port int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i, known := slices.BinarySearch(s.record.Ports, port); !known {
		s.record.Ports = slices.Insert(s.record.Ports, i, port)
		_ = s.write() // the next write of the sessions retries, and reports the error
	}
}

func serverPorts(cfg *configs.Config) []int {
	var ports []int
	for _, b := range cfg.EffectiveBuckets() {
		ports = append(ports, b.Port)
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

// clear removes this process's sessions from the file, after their end was reported to the ledger.
func (s *stateFile) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.record.Sessions, s.record.LentUntil = s.predecessor.Sessions, 0
	_ = s.write() // on failure, the guard reports the sessions again
}

// allReported reports whether no sessions remain to be reported to the ledger.
func (s *stateFile) allReported() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.record.Sessions) == 0
}

func (s *stateFile) close() { s.file.Close() } // also releases the lock

// reportPredecessorExit reports the exit of the previous process with this name to the ledger, in the
// background. Its sessions then leave the file, also those that turned out to belong to a running node.
func (s *stateFile) reportPredecessorExit(ctx context.Context, f *Fleet) {
	old := s.predecessor
	if len(old.Sessions) == 0 {
		return
	}
	if old.PID == os.Getpid() {
		// After an upgrade by exec, the predecessor was this process. The kernel has already closed its
		// sockets, so do not wait for it to exit.
		old.PID = 0
	}
	f.background.Go(func() {
		if f.reportDeath(ctx, old) != nil {
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.record.Sessions = s.record.Sessions[:len(s.record.Sessions)-len(old.Sessions)]
		s.predecessor = stateRecord{}
		if err := s.write(); err != nil {
			f.log.Error("failed to write state file", "err", err)
		}
	})
}
