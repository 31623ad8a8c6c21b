package console

import (
	"testing"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/admin/status"
)

func TestStoppedBucketFailsACommandOnlyWhileItHasBackends(t *testing.T) {
	stopped := []status.Bucket{{ID: "b", Gauges: new(bucket.Gauges)}}
	if accepted, err := sendToGovernors(stopped, bucket.Resume{}); err != nil || len(accepted) != 0 {
		t.Errorf("without backends: %v, %v", accepted, err)
	}
	stopped[0].Gauges.Open.Store(1)
	if _, err := sendToGovernors(stopped, bucket.Pause{}); err == nil {
		t.Error("a bucket with an open backend counts as paused")
	}
}
