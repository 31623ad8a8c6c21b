package codeevents

import (
	"container/list"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
)

const (
	// maxEntries bounds a journal. A node that has missed dropped entries is told that everything has changed.
	maxEntries = 16384
	// maxBatchBytes bounds the names in one message, so that it stays within the size limit of a call even
	// if JSON escapes every character.
	maxBatchBytes = 64 << 10
)

type bucketChange struct {
	bucket string
	storedcode.Change
}

type entry struct {
	bucketChange
	number uint64
	at     time.Time
}

// journal is a numbered list of stored code changes, oldest first. It keeps only the latest change of
// each object. All readers share the list, and each remembers just its position: the number of the
// last change that it received. So neither repeated changes nor slow readers use more memory.
type journal struct {
	entries   list.List // the values have type entry, oldest first
	index     map[bucketChange]*list.Element
	last      uint64 // number of the latest change
	dropped   uint64 // number of the latest change that was evicted
	droppedAt time.Time
}

func (j *journal) add(p bucketChange, now time.Time) {
	if old := j.index[p]; old != nil {
		j.entries.Remove(old)
	} else if j.index == nil {
		j.index = map[bucketChange]*list.Element{}
	}
	j.last++
	j.index[p] = j.entries.PushBack(entry{p, j.last, now})
	if j.entries.Len() > maxEntries {
		oldest := j.entries.Remove(j.entries.Front()).(entry)
		delete(j.index, oldest.bucketChange)
		j.dropped, j.droppedAt = oldest.number, oldest.at
	}
}

// positionAt returns the position at which a new reader must start, to receive every change made at or
// after t.
func (j *journal) positionAt(t time.Time) uint64 {
	for e := j.entries.Back(); e != nil; e = e.Prev() {
		if change := e.Value.(entry); change.at.Before(t) {
			return change.number
		}
	}
	if j.droppedAt.Before(t) {
		return j.dropped
	}
	return 0
}

// nextMessage returns a reader's next message, and the reader's position after receiving it.
func (j *journal) nextMessage(position uint64) (m message, next uint64) {
	if position < j.dropped {
		return message{All: true}, j.last
	}
	var first *list.Element
	for e := j.entries.Back(); e != nil && e.Value.(entry).number > position; e = e.Prev() {
		first = e
	}
	var all []bucketChange
	next = position
	for e, size := first, 0; e != nil && size < maxBatchBytes; e = e.Next() {
		change := e.Value.(entry)
		all = append(all, change.bucketChange)
		next = change.number
		size += change.size()
	}
	return newMessage(all), next
}
