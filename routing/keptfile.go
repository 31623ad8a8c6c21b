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

func keptLocation(c *configs.Config) statedir.File { return statedir.Shared(c, ".removals") }

func saveKept(t *Table) error {
	var content any
	if len(t.kept) > 0 {
		content = keptFile{keptVersion, t.kept}
	}
	f := keptLocation(t.Router.Config())
	err := saveJSON(f.Path, content)
	if err == nil {
		f.RemoveMirror()
	}
	return err
}

func loadKept(c *configs.Config) (map[string]string, error) {
	var saved keptFile
	if found, err := loadJSON(keptLocation(c).Newest(), &saved); !found {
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
