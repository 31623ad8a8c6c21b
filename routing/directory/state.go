package directory

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"time"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/statedir"
	"sluice.internal/sluice.git/routing/rules"
)

// ErrStale marks the error of a reload that applied the configuration, but kept the last good
// mapping because the source could not be read.
var ErrStale = errors.New("the configuration was reloaded, but the directory keeps its last good mapping")

// State is a node's directory after one attempt to read it. It does not change once it has been
// committed. A nil State means that no directory is configured.
type State struct {
	Mapping           *Mapping  // the last good mapping
	Read              time.Time // when Mapping was last read from the source
	Err               error     // why the latest read failed; nil if it succeeded
	SaveErr           error     // why Mapping has no saved copy
	Source            string    // name of the source, for messages
	changes           Changes   // changes made by the latest read
	key               configs.DirectoryKey
	id                string        // fingerprint of the source
	location          statedir.File // of the saved copy
	file              os.FileInfo   // the source file's state before the latest read; nil without a file
	savedCopyErr      error         // why the saved copy was unusable at startup; nil if it was usable or absent
	latest            *Mapping      // the result of the last read without a parse error, even if accept rejected it
	saved             savedCopy
	pause             loginPause
	unsaved           bool
	noPreviousMapping bool // no earlier mapping was known at the latest read
}

func newState(c *configs.Config) State {
	id := fingerprint(c.Directory)
	return State{Source: Describe(c.Directory), key: c.Directory.Key, id: id, location: savedFile(c, id)}
}

// Next reads the source that c configures, and returns a new State to replace s.
//
// If the read fails, the new State has the error in Err, and keeps the last good mapping of the
// same source. That mapping comes from s, or from the saved copy if s is nil. Next itself fails
// only if there is no mapping to fall back on.
func (s *State) Next(ctx context.Context, c *configs.Config) (*State, error) {
	d := c.Directory
	if !d.Enabled() {
		return nil, nil
	}
	next := newState(c)
	if s != nil && s.id == next.id {
		next = *s
		next.changes = Changes{}
	} else if s == nil {
		next.Mapping, next.Read, next.savedCopyErr = loadSaved(savedPath(c, next.id), next.id, false)
		next.unsaved = next.Mapping != nil && next.location.Mirror != "" // saving replaces any mirror
		if errors.Is(next.savedCopyErr, fs.ErrNotExist) {
			next.savedCopyErr = nil
		}
	}
	next.file, _ = os.Stat(d.File) // Read reports the error
	m, err := read(ctx, c, next.latest)
	next.pause.record(err, time.Now())
	if err == nil {
		next.latest = new(*m) // copy m, because accept adds the missing names to it
		previous := next.Mapping
		if previous == nil && s != nil && s.key == d.Key { // the source changed, but has the same kind of names
			previous = s.Mapping
		}
		if err = next.accept(m, previous, c); err != nil {
			err = sourceError(d, err)
		}
	}
	switch next.Err = err; {
	case next.Mapping != nil:
		return &next, nil
	case next.savedCopyErr != nil:
		return nil, fmt.Errorf("%w; the saved copy %s cannot be used: %w", err, next.location.Path, next.savedCopyErr)
	}
	return nil, err
}

// accept makes the newly read mapping m the last good one. It fails if m removes more names than
// directory.max_removed_percent allows. A name that is in the previous mapping but not in m may
// keep its bucket; see KeepMissing. The previous mapping may be nil.
func (s *State) accept(m, previous *Mapping, c *configs.Config) error {
	s.noPreviousMapping = previous == nil
	changes := Changes{Added: m.Len()}
	if s.Mapping != nil {
		changes = m.changesFrom(s.Mapping)
		if err := changes.checkRemovals(s.Mapping.Len(), c.Directory.MaxRemovedPercent); err != nil {
			return err
		}
	}
	if previous != nil && (previous != s.Mapping || changes.Removed > 0 || previous.Missing() > 0) {
		if err := m.keepFrom(previous, c); err != nil {
			return err
		}
	}
	s.Read, s.changes = time.Now(), changes
	if changes != (Changes{}) || m.Missing() != s.Mapping.Missing() || !slices.Equal(m.Warnings, s.Mapping.Warnings) {
		s.Mapping, s.unsaved = m, true
	} else if s.Mapping.Columns == "" {
		s.Mapping = m // replace a mapping loaded from the saved copy, whose rows later reads cannot share
	}
	return nil
}

// SameSource reports whether both states exist, and were read from the same source.
func (s *State) SameSource(other *State) bool { return s != nil && other != nil && s.id == other.id }

// Rejecting returns the state in which read, the result of s.Next, counts as failed with err. It keeps the mapping of s.
func (s *State) Rejecting(read *State, err error) *State {
	next := *s
	next.Err = err
	next.changes = Changes{}
	if s.SameSource(read) {
		next.file, next.latest = read.file, read.latest
		next.pause = read.pause
	}
	return &next
}

// Commit saves the mapping and logs what changed since the previous state. Call it before the
// mapping is used, so that a restart never falls back to an older one.
func (s *State) Commit(previous *State, log *slog.Logger) {
	if previous != nil && (s == nil || s.location.Path != previous.location.Path) {
		_ = os.Remove(previous.location.Path) // the old saved copy would no longer be updated
		previous.location.RemoveMirror()
	}
	if s == nil {
		return
	}
	if previous == nil {
		previous = &State{}
		if s.savedCopyErr != nil {
			log.Warn("saved directory cannot be used; names that were removed since the last run are not detected", "file", s.location.Path, "err", s.savedCopyErr)
		}
	}
	if s.unsaved {
		s.saved, s.SaveErr = s.saved.update(s.location.Path, s.id, s.Mapping, s.Read)
		s.location.RemoveMirror()
		s.unsaved = s.SaveErr != nil
		if s.unsaved {
			_ = os.Remove(s.location.Path) // the saved copy is outdated
			if previous.SaveErr == nil {
				log.Error("failed to save directory in limits.state_dir; the next start requires the source", "err", s.SaveErr)
			}
		}
	}
	switch {
	case s.Err != nil && (previous.Err == nil || previous.Err.Error() != s.Err.Error()):
		log.Error("failed to read directory; keeping the last good mapping", "err", s.Err, "entries", s.Mapping.Len(), "read", s.Read)
	case s.Err == nil && (s.Mapping != previous.Mapping || previous.Err != nil):
		log.Info("directory loaded", "source", s.Source, "entries", s.Mapping.Len(), "added", s.changes.Added, "moved", s.changes.Moved, "removed", s.changes.Removed)
		for _, w := range s.Mapping.Warnings {
			log.Warn(s.Source + ": " + w)
		}
		if n := s.Mapping.Missing(); n > 0 {
			log.Error("names are missing from the directory; keeping their last bucket until CONFIRM REMOVALS", "source", s.Source, "missing", n, "examples", QuoteExamples(maps.Keys(s.Mapping.missing)))
		}
	}
}

// ChangesSince counts the changes made by the read that produced s. previous is the state before that read.
func (s *State) ChangesSince(previous *State) Changes {
	if s == nil || previous != nil && s.Mapping == previous.Mapping {
		return Changes{}
	}
	return s.changes
}

// WarningsSince returns the warnings about the directory that the previous state did not have.
func (s *State) WarningsSince(previous *State) (added []string) {
	if s == nil {
		return nil
	}
	for _, w := range s.Mapping.Warnings {
		if previous == nil || !slices.Contains(previous.Mapping.Warnings, w) {
			added = append(added, s.Source+": "+w)
		}
	}
	return added
}

// Lookup returns the function that routing uses, or nil if there is no directory.
func (s *State) Lookup() rules.DirectoryLookup {
	if s == nil {
		return nil
	}
	return s.Mapping.Lookup
}

// MissingBucket returns a bucket that the mapping uses and c does not have, or "".
func (s *State) MissingBucket(c *configs.Config) string {
	known := newBuilder(bucketIDs(c), "")
	for i, id := range s.Mapping.buckets {
		if s.Mapping.counts[i] > 0 && id != "" && !known.isBucket(id) {
			return id
		}
	}
	return ""
}
