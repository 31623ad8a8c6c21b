package agreement

import (
	"testing"

	"sluice.internal/sluice.git/configs"
)

// hashFolded must agree with the function hash, which nodes of version 0.6.0 use for their directory.
func TestFoldedPartsHashTheSame(t *testing.T) {
	for _, name := range []string{"Shop", "MÜLLER ", "İstanbul", "\u212aelvin", "ΟΔΟΣ", "a b"} {
		name = configs.FoldName(name)
		for _, parts := range [][]string{{name}, {"database", name, "sql1"}, {"user", name, ""}} {
			if got, want := hashFolded(parts...), hash(parts...); got != want {
				t.Errorf("%q: got %x, want %x", parts, got, want)
			}
		}
	}
}
