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
// Values and their bytes are counted with aliases expanded, so that aliases cannot fill the memory.
const (
	maxFileSize = 32 << 20
	maxValues   = 1_000_000
	maxEntries  = 100_000 // entries in one list, such as routes or users
	maxDepth    = 64
	maxKeyPath  = 256 // bytes of a key and the keys that enclose it; the origin of each value has a copy of them
)

// maxShownEntries is the length from which lists of names, entries, problems and warnings are abridged
// in output.
const maxShownEntries = 100

const useDirectory = "; put large numbers of tenants in directory.file"

var (
	errTooLarge = errors.New("too large")
	errFileSize = fmt.Errorf("%w: the limit is %d MiB per file, with aliases expanded%s", errTooLarge, maxFileSize>>20, useDirectory)
	errValues   = fmt.Errorf("%w: the limit is %d lines or values per file, with aliases expanded%s", errTooLarge, maxValues, useDirectory)
	errEntries  = fmt.Errorf("%w: the limit is %d entries per list%s", errTooLarge, maxEntries, useDirectory)
	errDepth    = fmt.Errorf("too deep: the limit is %d levels, with aliases expanded", maxDepth)
	errKeyPath  = fmt.Errorf("%w: the limit is %d bytes for a key and the keys that enclose it", errTooLarge, maxKeyPath)
)

// readConfigFile reads at most maxFileSize+1 bytes of a file.
func readConfigFile(path string) ([]byte, error) { return readAtMost(path, maxFileSize+1) }

func readAtMost(path string, size int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, size))
}

// checkValueCount rejects YAML that has too many values to be worth parsing, because the parser needs about 200 bytes for
// each. Every value follows one of the counted marks. The values of {a: 1, b: 2} follow two marks each, which are
// therefore in different sums.
func checkValueCount(text []byte) error {
	for _, marks := range [][]string{{"\n", "\u2028", "\u2029"}, {"- ", "? ", ": "}, {"- ", ",", "[", "{"}} {
		count := 0
		for _, mark := range marks {
			count += bytes.Count(text, []byte(mark))
		}
		if count > maxValues {
			return errValues
		}
	}
	return nil
}

// treeSize is the size of a YAML document with its aliases expanded.
type treeSize struct{ values, bytes int }

// add counts the tree n, and fails as soon as a limit is exceeded. keyPath is the length of the keys that enclose n.
func (s *treeSize) add(n *yaml.Node, depth, keyPath int) error {
	s.values++
	s.bytes += len(n.Value) + len(n.Anchor)
	switch {
	case s.values > maxValues:
		return errValues
	case s.bytes > maxFileSize:
		return errFileSize
	case depth > maxDepth:
		return errDepth
	case keyPath > maxKeyPath:
		return fmt.Errorf("line %d: %w", n.Line, errKeyPath)
	case n.Kind == yaml.AliasNode:
		return s.add(n.Alias, depth+1, keyPath)
	case n.Kind == yaml.SequenceNode && len(n.Content) > maxEntries && n.Content[0].Kind != yaml.ScalarNode:
		return fmt.Errorf("line %d: %w", n.Line, errEntries)
	}
	key := 0
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 { // mapping keys do not count as values
			key = len(child.Value)
			s.bytes += key
			continue
		}
		err := s.add(child, depth+1, keyPath+key)
		if err != nil {
			return err
		}
	}
	return nil
}
