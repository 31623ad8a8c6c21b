package rig

import (
	"path/filepath"
	"strings"
	"testing"
)

// A failed start stops everything that was already started, and returns the error.
func TestClusterThatCannotStart(t *testing.T) {
	o := Options{Dir: t.TempDir(), Network: NewLoopback(), Buckets: 1, RedisForm: "none"}
	if c, err := NewCluster(t.Context(), o); err == nil || !strings.Contains(err.Error(), `no form "none"`) {
		t.Errorf("%v, %v", c, err)
	}
}

func TestFolderOfAnEarlierRun(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "run")
	if err := RunDir(dir); err != nil {
		t.Fatal(err)
	}
	if err := RunDir(dir); err == nil || !strings.Contains(err.Error(), "earlier run") {
		t.Error(err)
	}
}
