package storedcode

import (
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// An objectIndex has a hash of each object that the stamp covers, so that a check can tell which have
// changed. Objects are grouped by ID, and only groups with a new sum are listed again. It is immutable.
type objectIndex struct{ objects []indexedObject }

type indexedObject struct {
	objectKey // the name by which a lookup finds the object
	id, hash  int32
	recent    bool // the object may have changed again without a new hash
}

func (o indexedObject) group() uint8 { return uint8(o.id) }

const (
	indexGroups = 256
	// firstListingSize is how many objects the stamp query lists itself.
	firstListingSize = 2000
	// listingPageSize is how many objects a further query lists. They fit in MaxResponse.
	listingPageSize = 12_000
	maxIndexed      = 500_000
)

// Rows of an index.
const (
	rowIndexEnd     = 'J' // marks a result that includes a list of objects
	rowHashGroupSum = 'B' // a group's number, count and sum
	rowIndexed      = 'I' // an object's ID, hash, recent flag, schema and name
)

func indexBytes(objects int) int { return objects * int(unsafe.Sizeof(indexedObject{})) }

// size accepts a nil index.
func (x *objectIndex) size() int {
	if x == nil {
		return 0
	}
	return indexBytes(len(x.objects))
}

// indexFromClause returns a FROM clause for the objects of an index.
func indexFromClause(sys string) string {
	// o is the object, and p its parent. named is the alias of the object by whose name a lookup finds o.
	objects := func(from, recent, named string) string {
		hash := rowHash("o.object_id", "o.schema_id", modifyDateExpr, "o.name"+collateBinary, "p.name"+collateBinary, "c.schema_id", named+".name"+collateBinary)
		return "SELECT o.object_id AS id, " + hash + " AS code, CONCAT(" + recent + ", NCHAR(1), c.name" + collateBinary + ", NCHAR(1), ISNULL(" + named + ".name, o.name)" + collateBinary + ") AS info" +
			" FROM " + sys + ".objects o" + from + " LEFT JOIN " + sys + ".objects p ON p.object_id = o.parent_object_id JOIN " + sys + ".schemas c ON c.schema_id = "
	}
	return " FROM (" + objects("", "CASE WHEN "+recentDateCondition+" THEN 1 ELSE 0 END", "p") + "o.schema_id WHERE o.type IN " + moduleTypes +
		unionAll + objects(" JOIN "+sys+".default_constraints k ON k.object_id = o.object_id", "0", "p") + "o.schema_id WHERE " + activeDefaultCondition() +
		unionAll + objects(" JOIN "+sys+".foreign_keys f ON f.object_id = o.object_id JOIN "+sys+".objects r ON r.object_id = f.referenced_object_id", "0", "r") +
		"r.schema_id WHERE " + cascadeCondition + ") x"
}

func listingSelects(sys string, limit int, where string) string {
	return "SELECT TOP " + strconv.Itoa(limit) + " CONCAT(N'I', id, NCHAR(1), code, NCHAR(1), info)" + collateBinary + indexFromClause(sys) + where + unionAll + "SELECT N'J'"
}

// indexSelects extends a stamp query with the sums of all groups, and the first objects.
func indexSelects(sys string) string {
	return unionAll + "SELECT CONCAT(N'B', id & 255, NCHAR(1), COUNT(1), NCHAR(1), SUM(CAST(code AS bigint)))" + indexFromClause(sys) + " GROUP BY id & 255" +
		unionAll + listingSelects(sys, firstListingSize, "")
}

// listingQuery lists the objects of some groups.
func listingQuery(database string, groups []int) Query {
	mask := []byte(strings.Repeat("0", indexGroups))
	for _, g := range groups {
		mask[g] = '1'
	}
	q := Query{Kind: roundtrip.CatalogStamp}
	q.Text = listingSelects(sqlquote.Name(database)+".sys", listingPageSize, " WHERE SUBSTRING("+q.param(string(mask))+", (id & 255) + 1, 1) = N'1'")
	return q
}

type groupSum struct{ count, sum int64 }

// objectListing is the part of a query's result that describes an index.
type objectListing struct {
	sums    [indexGroups]groupSum
	objects []indexedObject
}

// parseListing returns nil if the rows have no listing, or a malformed one.
func parseListing(rows []string) *objectListing {
	if !slices.Contains(rows, string(rowIndexEnd)) {
		return nil
	}
	l := new(objectListing)
	for _, row := range rows {
		if row != "" && (row[0] == rowHashGroupSum || row[0] == rowIndexed) && !l.add(row[0], strings.Split(row[1:], "\x01")) {
			return nil
		}
	}
	return l
}

func (l *objectListing) add(tag byte, fields []string) (ok bool) {
	var n [3]int64
	for i, field := range fields[:min(len(fields), len(n))] {
		number, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			return false
		}
		n[i] = number
	}
	switch {
	case tag == rowHashGroupSum && len(fields) == 3 && n[1] >= 0 && n[1] <= maxIndexed:
		l.sums[uint8(n[0])] = groupSum{n[1], n[2]}
	case tag == rowIndexed && len(fields) == 5:
		l.objects = append(l.objects, indexedObject{newObjectKey(fields[3], fields[4]), int32(n[0]), int32(n[1]), n[2] != 0})
	default:
		return false
	}
	return true
}

func (l *objectListing) count() (n int) {
	for _, g := range l.sums {
		n += int(g.count)
	}
	return n
}

func sumsOf(objects []indexedObject) (sums [indexGroups]groupSum) {
	for _, o := range objects {
		sums[o.group()].count++
		sums[o.group()].sum += int64(o.hash)
	}
	return sums
}

// fetchAll returns all objects. It copies the groups with unchanged sums from old, and queries the others.
func (l *objectListing) fetchAll(ask queryFunc, database string, old []indexedObject) ([]indexedObject, error) {
	if len(l.objects) < firstListingSize {
		return l.objects, nil
	}
	objects := slices.DeleteFunc(slices.Clone(old), func(o indexedObject) bool { return o.recent })
	known := sumsOf(objects)
	objects = slices.DeleteFunc(objects, func(o indexedObject) bool { return known[o.group()] != l.sums[o.group()] })
	var pages [][]int
	room := int64(-1)
	for g, want := range l.sums {
		if known[g] == want {
			continue
		}
		if want.count > room {
			pages = append(pages, nil)
			room = listingPageSize * 9 / 10 // objects may be added meanwhile
		}
		pages[len(pages)-1] = append(pages[len(pages)-1], g)
		room -= want.count
	}
	for _, groups := range pages {
		rows, err := ask(listingQuery(database, groups))
		if err != nil {
			return nil, err
		}
		page := parseListing(rows)
		if page == nil || len(page.objects) >= listingPageSize {
			return nil, errIncomplete
		}
		objects = append(objects, page.objects...)
	}
	return objects, nil
}

// buildIndex builds an index of objects, which come from fetchAll. It also returns the old and new
// versions of the objects that differ from old. Unless stable is true, the next check must read the index
// even if the stamp is equal.
func (l *objectListing) buildIndex(objects, old []indexedObject) (x *objectIndex, changed []indexedObject, stable bool) {
	x = &objectIndex{slices.Clone(objects)}
	missing := make(map[indexedObject]bool, len(old))
	for _, o := range old {
		missing[o] = true
	}
	sums := sumsOf(objects)
	stable = sums == l.sums
	for i, o := range objects {
		if missing[o] && !o.recent {
			delete(missing, o)
			continue
		}
		changed = append(changed, o)
		// An object that has changed after the sums were read may be newer than the check's table names.
		if o.recent || sums[o.group()] != l.sums[o.group()] {
			x.objects[i].recent = true
			stable = false
		}
	}
	for o := range missing {
		changed = append(changed, o)
	}
	return x, changed, stable
}
