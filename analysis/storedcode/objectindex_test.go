package storedcode

import (
	"fmt"
	"slices"
	"testing"
)

func TestLargeIndexListsOnlyChangedGroups(t *testing.T) {
	objects := make([]indexedObject, 2*listingPageSize)
	for i := range objects {
		objects[i] = indexedObject{objectKey: newObjectKey("s", "p"), id: int32(i), hash: int32(-i)}
	}
	var known []indexedObject
	step := func(want string, afterSums func()) {
		t.Helper()
		l := &objectListing{sumsOf(objects), objects[:firstListingSize]}
		afterSums()
		listed := 0
		all, err := l.fetchAll(func(q Query) (rows []string, _ error) {
			for _, o := range objects {
				if q.Params[0][o.group()] == '1' {
					rows = append(rows, fmt.Sprintf("I%d\x01%d\x010\x01s\x01p", o.id, o.hash))
				}
			}
			listed += len(rows)
			return append(rows, string(rowIndexEnd)), nil
		}, "db", known)
		x, changed, settled := l.buildIndex(all, known)
		known = x.objects
		if got := fmt.Sprint(listed, len(changed), settled); err != nil || got != want || sumsOf(known) != sumsOf(objects) {
			t.Errorf("listed, changed and settled: %s, want %s: %v", got, want, err)
		}
	}
	step("24000 24000 true", func() {})
	objects = objects[1:]
	step("93 1 true", func() {})
	objects[0].hash++
	step("94 2 false", func() { objects[0].hash++ })
	step("94 2 true", func() {})
	step("0 0 true", func() {})
}

func TestListingsOnTheEmulator(t *testing.T) {
	t.Parallel()
	ask := newEmulator(t, "CREATE PROC p AS RETURN", "CREATE TABLE t (a int PRIMARY KEY DEFAULT 0, b int DEFAULT @@SPID)",
		"CREATE TABLE c (a int REFERENCES t (a) ON DELETE CASCADE, b int REFERENCES t (a))").newQueryFunc(false)
	d, err := readStamp(ask, "db", indexedTables)
	if err != nil || d.listing.count() != 3 || d.listing.sums != sumsOf(d.listing.objects) {
		t.Fatalf("%+v: %v", d, err)
	}
	for _, o := range d.listing.objects {
		rows, err := ask(listingQuery("db", []int{int(o.group())}))
		if err != nil || sumsOf(parseListing(rows).objects)[o.group()] != d.listing.sums[o.group()] {
			t.Errorf("group %d: %q, %v", o.group(), rows, err)
		}
		if !slices.Contains([]objectKey{newObjectKey("dbo", "p"), newObjectKey("dbo", "t")}, o.objectKey) {
			t.Errorf("object %d has the wrong name", o.id)
		}
	}
	for _, row := range []string{"I", "I1\x012\x010", "B1\x01-1\x010", "Bx\x011\x010"} {
		if parseListing([]string{row, string(rowIndexEnd)}) != nil {
			t.Errorf("%q is accepted", row)
		}
	}
}
