package logins

import (
	"testing"
	"time"
)

func TestImportedPasswordIsNeitherProvenNorNewest(t *testing.T) {
	c := NewCache()
	c.SetMaxAge(time.Hour)
	current, login := pooledLogin("a", "new")
	c.Retain(current, login)
	former, login := pooledLogin("a", "old")
	if c.Import(former, login) == 0 || c.Proven(former, epoch) || c.Newest(former) != current.Digest {
		t.Errorf("proven: %v, newest: %q", c.Proven(former, epoch), c.Newest(former))
	}
}
