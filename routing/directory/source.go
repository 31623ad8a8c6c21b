package directory

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/fileaccess"
)

// Read reads the source that c configures. It neither uses nor writes a saved copy.
func Read(ctx context.Context, c *configs.Config) (*Mapping, error) { return read(ctx, c, nil) }

// read is like Read, but does not parse what is unchanged since an earlier read of the same source.
func read(ctx context.Context, c *configs.Config, earlier *Mapping) (m *Mapping, err error) {
	if d := c.Directory; d.File != "" {
		m, err = readFile(ctx, d.File, d.Key, bucketIDs(c), earlier)
	} else {
		m, err = readQuery(ctx, c, earlier)
	}
	if err != nil {
		return nil, sourceError(c.Directory, err)
	}
	return m, nil
}

// CheckSettings reports the mistakes in d that can be found without reading the source.
func CheckSettings(d configs.Directory) (err error) {
	if d.Query != "" {
		_, err = parseConnectionString(d.ConnectionString)
	}
	return err
}

// CheckStart reports whether a node could start with c, from the source or from its saved copy.
func CheckStart(ctx context.Context, c *configs.Config) error {
	if s := newState(c); c.Directory.Enabled() {
		if _, _, err := loadSaved(s.location.Path, s.id, false); err == nil {
			return nil // the node would start from the saved copy, even if the source is invalid
		}
	}
	_, err := (*State)(nil).Next(ctx, c)
	return err
}

// Preview returns the mapping that a reload would put in force, or the error that it would report.
// The node's saved copy is used as the current mapping, and is not modified.
func Preview(ctx context.Context, c *configs.Config) (*Mapping, error) {
	m, err := Read(ctx, c)
	if err != nil {
		return nil, err
	}
	id := fingerprint(c.Directory)
	path := savedPath(c, id)
	// Accept any owner for root, who may be checking a service that runs as another user.
	previous, _, err := loadSaved(path, id, fileaccess.Privileged())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.Warnings = append(m.Warnings, fmt.Sprintf("removed names were not checked, because the node's saved copy %s cannot be used: %v", path, err))
	}
	if err := (&State{Mapping: previous}).accept(m, previous, c); err != nil {
		return nil, sourceError(c.Directory, err)
	}
	return m, nil
}

// Describe names a source in messages.
func Describe(d configs.Directory) string {
	if d.File != "" {
		return "directory.file " + d.File
	}
	return "directory.query"
}

func sourceError(d configs.Directory, err error) error {
	return fmt.Errorf("%s: %w", Describe(d), err)
}

// fingerprint identifies a source. It leaves out the credentials, which may be rotated.
func fingerprint(d configs.Directory) string {
	parts := []any{d.Key, d.Query}
	if d.File != "" {
		path, _ := filepath.Abs(d.File)
		parts = append(parts, path)
	} else if c, err := parseConnectionString(d.ConnectionString); err == nil {
		parts = append(parts, c.Host, c.Instance, fmt.Sprint(c.Port), c.Database)
	}
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q", parts)))
}

func bucketIDs(c *configs.Config) []string {
	ids := make([]string, len(c.Buckets))
	for i, b := range c.Buckets {
		ids[i] = b.ID
	}
	return ids
}
