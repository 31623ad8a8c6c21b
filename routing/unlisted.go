package routing

import (
	"context"
	"errors"
	"io"
	"io/fs"

	"sluice.internal/sluice.git/internal/platform/fileaccess"
	"sluice.internal/sluice.git/internal/platform/statedir"
	"sluice.internal/sluice.git/internal/register"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/routing/directory"
)

// While the directory cannot be read, only names that have used a fallback before may use it. Those names are kept
// in limits.state_dir and in Redis, so that neither a restart nor another node refuses their tenants. Each store
// gets the union of its names and the node's, so a lost update is repaired at the next interval.

// keepUnlisted exchanges the names with their stores until ctx ends.
func (l *Live) keepUnlisted(ctx context.Context) {
	for failing := false; ctx.Err() == nil; {
		err := errors.Join(l.mergeUnlisted(ctx, l.o.Unlisted), l.mergeUnlisted(ctx, l.unlistedFile()))
		if err != nil && !failing && ctx.Err() == nil {
			l.o.Log.Warn("failed to store the names that use a fallback; other nodes and the next start refuse them while the directory cannot be read", "err", err)
		}
		failing = err != nil
		sleep.For(ctx, directory.StoreInterval(l.unlisted.Len()))
	}
	_ = l.mergeUnlisted(ctx, l.unlistedFile()) // the loop has logged any lasting error
}

// mergeUnlisted exchanges the names with a store, which may be nil.
func (l *Live) mergeUnlisted(ctx context.Context, store register.Value) error {
	if store == nil || !l.Table().Router.Config().Directory.Enabled() {
		return nil
	}
	old, err := register.Load(ctx, store)
	if err != nil {
		return err
	}
	next := l.unlisted.Merge(old)
	if next == nil {
		return nil
	}
	_, err = register.Swap(ctx, store, old, next)
	return err
}

// unlistedFile returns nil if the node has no state directory.
func (l *Live) unlistedFile() register.Value {
	c := l.Table().Router.Config()
	if c.StateDir() == "" {
		return nil
	}
	return unlistedFile{register.File(statedir.Shared(c, ".unlisted").Path)}
}

// unlistedFile is a file that is read only if it can be trusted, and only up to a limit.
type unlistedFile struct{ register.File }

func (u unlistedFile) Load(context.Context) ([]byte, error) {
	f, err := fileaccess.OpenTrusted(string(u.File), false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, int64(directory.MaxUnlistedSize)))
}
