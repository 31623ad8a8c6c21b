package routing

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/platform/atomicfile"
	"sluice.internal/sluice.git/internal/platform/fileaccess"
	"sluice.internal/sluice.git/internal/platform/statedir"
)

// keptFile is the content of the file that preserves Table.kept across a restart. The file exists only
// while some databases are kept.
type keptFile struct {
	Version   int               `json:"version"`
	Databases map[string]string `json:"databases"` // bucket ids by case-folded name
}

const keptVersion = 1

// markerSuffix names a second file beside the mirror. If only the mirror is gone, release 0.19.0 has deleted it after
// a confirmation. If both are gone, the system has emptied the temporary directory.
const markerSuffix = "-mirrored"

func keptLocation(c *configs.Config) statedir.File { return statedir.Shared(c, ".removals") }

// keptPath returns the file to read, which may not exist.
func keptPath(c *configs.Config) string {
	f := keptLocation(c)
	if f.Mirror != "" && statedir.Trusted(f.Mirror+markerSuffix) && !statedir.Trusted(f.Mirror) {
		return f.Mirror
	}
	return f.Newest()
}

func saveKept(t *Table) error {
	var content any
	if len(t.kept) > 0 {
		content = keptFile{keptVersion, t.kept}
	}
	f := keptLocation(t.Router.Config())
	if f.Mirror != "" && (saveJSON(f.Mirror+markerSuffix, content) != nil || saveJSON(f.Mirror, content) != nil) {
		_ = os.Remove(f.Mirror + markerSuffix) // only a rollback needs the mirror
	}
	return saveJSON(f.Path, content)
}

func loadKept(c *configs.Config) (map[string]string, error) {
	var saved keptFile
	if found, err := loadJSON(keptPath(c), &saved); !found {
		return nil, err
	}
	if saved.Version != keptVersion {
		return nil, fmt.Errorf("its format version is %d, and the latest known is %d", saved.Version, keptVersion)
	}
	return saved.Databases, nil
}

// saveJSON replaces a file, or removes it if content is nil.
func saveJSON(path string, content any) error {
	if content == nil {
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) { // Remove would fail on a read-only disk
			return nil
		}
		if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	_, err := atomicfile.Replace(path, func(w io.Writer) error { return json.NewEncoder(w).Encode(content) })
	return err
}

// loadJSON reads a file of this account. A file that does not exist is no error.
func loadJSON(path string, into any) (found bool, _ error) {
	f, err := fileaccess.OpenTrusted(path, false)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer f.Close()
	err = json.NewDecoder(f).Decode(into)
	return err == nil, err
}
