package fleetsummary

import (
	"fmt"
	"testing"
	"time"

	"sluice.internal/sluice.git/admin/status"
)

func TestFullBucketsComeFirst(t *testing.T) {
	bucket := func(id, inUse, waiting, waitMS string) row {
		return row{"node": "n", "bucket": id, "status": "ok", "limit": "10", "in_use": inUse, "waiting": waiting, "oldest_wait_ms": waitMS}
	}
	s := Summarize(Responses{Buckets: []row{
		bucket("brief wait", "2", "1", "3"), bucket("busy", "9", "0", "0"), bucket("queue", "8", "5", "4000"), bucket("full", "10", "0", "0"), bucket("down", "0", "5", "9000"),
	}}, time.Time{})
	got := ""
	for _, l := range s.HolderLists(nil) {
		got += fmt.Sprintf("%s %v, ", l.Bucket, l.Full)
	}
	if got != "full true, queue true, busy false, brief wait false, down false, " {
		t.Error(got)
	}
}

func TestHoldersOfAShortenedAnswer(t *testing.T) {
	const (
		pinned = `{"bucket":"b","state":"in use","client":1,"address":"a","phase":"idle","pins":"cursor c, app_lock ?","reason":"pinned: cursor","held_ms":5}`
		edit   = `{"bucket":"b","state":"in use","client":2,"address":"a","phase":"idle","pins":"transaction","reason":"idle in a transaction","held_ms":9}`
	)
	a := Responses{Buckets: []row{{"node": "n", "bucket": "b", "status": "ok"}}}
	whole := a.AddBackends(status.NodeAnswer{Node: "n", Data: []byte(`{"backends":[` + pinned + "," + edit + `]}`)})
	l := Summarize(a, time.Time{}).HolderLists(a.Backends)[0]
	l.Shorten(1)
	if whole || fmt.Sprint(l.Totals) != "[{idle in a transaction 1} {pinned: cursor 1}]" || l.Connections[0].Client != 2 || l.LeftOut != 1 {
		t.Errorf("%+v", l)
	}
}
