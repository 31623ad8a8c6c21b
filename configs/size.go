package configs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"go.yaml.in/yaml/v3"
)

// Limits of one configuration file. Each is checked before the processing step that it protects.
// Values are counted with aliases expanded, so that aliases of aliases cannot fill the memory.
const (
	maxFileSize = 32 << 20
	maxValues   = 1_000_000
	maxEntries  = 100_000 // entries in one list, such as routes or users
	maxDepth    = 64
)

// maxShownEntries is the length from which lists of names, entries, problems and warnings are abridged
// in output.
const maxShownEntries = 100

const useDirectory = "; put large numbers of tenants in directory.file"

var (
	errTooLarge = errors.New("too large")
	errFileSize = fmt.Errorf("%w: the limit is %d MiB per file%s", errTooLarge, maxFileSize>>20, useDirectory)
	errValues   = fmt.Errorf("%w: the limit is %d lines or values per file, with aliases expanded%s", errTooLarge, maxValues, useDirectory)
	errEntries  = fmt.Errorf("%w: the limit is %d entries per list%s", errTooLarge, maxEntries, useDirectory)
	errDepth    = fmt.Errorf("too deep: the limit is %d levels, with aliases expanded", maxDepth)
)

// readConfigFile reads at most maxFileSize+1 bytes of a file.
func readConfigFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxFileSize+1))
}

// checkTextSize rejects a text that is too large to be worth parsing.
func checkTextSize(data []byte) error {
	switch {
	case len(data) > maxFileSize:
		return errFileSize
	case max(bytes.Count(data, []byte{'\n'}), bytes.Count(data, []byte{','})) > maxValues:
		return errValues
	}
	return nil
}

// checkTreeSize adds the number of values in the tree n to *count, and fails as soon
// as a limit is exceeded.
func checkTreeSize(n *yaml.Node, depth int, count *int) error {
	switch *count++; {
	case *count > maxValues:
		return errValues
	case depth > maxDepth:
		return errDepth
	case n.Kind == yaml.AliasNode:
		return checkTreeSize(n.Alias, depth+1, count)
	case n.Kind == yaml.SequenceNode && len(n.Content) > maxEntries && n.Content[0].Kind != yaml.ScalarNode:
		return fmt.Errorf("line %d: %w", n.Line, errEntries)
	}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 {
			continue // mapping keys do not count as values
		}
		if err := checkTreeSize(child, depth+1, count); err != nil {
			return err
		}
	}
	return nil
}
